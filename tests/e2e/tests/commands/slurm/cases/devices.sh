# Not for a real Slurm: it needs the GPUs of the test's cluster, and Proffer's own commands.
stay='until [ -e go ]; do sleep 0.1; done'
for n in 1 2; do sbatch -Q --gres=gpu:1 -o "gpu-$n.txt" --wrap "echo \$CUDA_VISIBLE_DEVICES \$SLURM_GPUS_ON_NODE \$(nproc); $stay"; done
until [ -s gpu-1.txt ] && [ -s gpu-2.txt ]; do sleep 0.1; done
sort gpu-*.txt

# The exclusive job waits for both, although their agent has room for it.
id=$(sbatch --parsable --exclusive -w ${NODE}3 --wrap 'ls go; echo $SLURM_CPUS_ON_NODE cpus')
srun -w ${NODE}1 echo "a later job"
squeue -h -j "$id" -o %T
touch go; proffer job wait "$id"; proffer job logs "$id"

srun -n 2 --gpus-per-task=1 printenv CUDA_VISIBLE_DEVICES | sort
srun -n 2 --gpus-per-task=1 --gpu-bind=none printenv CUDA_VISIBLE_DEVICES | xargs
srun --gpus=2 --ntasks-per-gpu=2 printenv CUDA_VISIBLE_DEVICES | sort | xargs
srun -N 1 -n 9 --overcommit nproc | xargs
sbatch -c 9 --wrap true 2>&1 | grep -o "0 of 3 agents.*"
