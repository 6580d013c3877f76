# Steps in a job of four tasks on two nodes.
cat >job.sh <<'END'
#!/bin/bash
#SBATCH -N 2 --ntasks-per-node=2 --mem-per-cpu=200 -o job.txt -e errors.txt
nodes=($(scontrol show hostnames "$SLURM_JOB_NODELIST"))
facts='echo $SLURM_STEP_ID $SLURM_PROCID/$SLURM_NTASKS $SLURM_NODEID.$SLURM_LOCALID $SLURM_GTIDS $SLURM_STEP_TASKS_PER_NODE $SLURM_NNODES $LATER'
export LATER=exported
srun sh -c "$facts" | sort
srun -n 2 -l sh -c "$facts" | sort
srun --ntasks-per-node=1 -n 2 sh -c "$facts" | sort
srun -m cyclic sh -c "$facts" | sort
srun -N 1 -n 1 --export=ALL,MORE=added,LATER=other printenv LATER MORE
srun -N 1 -n 1 --exact -J named printenv SLURM_CPUS_ON_NODE SLURM_JOB_NAME
[ "$(srun -N1 -n1 -w "${nodes[1]}" printenv SLURMD_NODENAME)" = "${nodes[1]}" ] && echo "second node"
srun -N1 -n1 printf '[%s]\n' "a  b" '$HOME' "it's" ''
seq 200000 | srun -n 2 wc -l
echo 'echo from stdin' | srun -N1 -n1 sh -s
srun seq 50000 | sort | uniq -c | awk '{ print $1 }' | sort -u
srun -n 2 -o 'task-%t.txt' sh -c 'echo out; echo error >&2'; cat task-0.txt task-1.txt | sort
srun -o one.txt printenv SLURM_PROCID; sort one.txt | xargs
srun sh -c 'exit $SLURM_PROCID'; echo "highest: $?"
srun -N1 -n1 sh -c 'kill -9 $$'; echo "killed: $?"
srun -N1 -n1 no-such-program; echo "missing: $?"
srun -n 5 true; echo "too many: $?"
srun -K1 sh -c '[ $SLURM_PROCID = 3 ] && exit 7; sleep 600' || echo "ended by one"
printf '0 echo lead\n1-3 echo work %%t %%o\n' >programs; srun --multi-prog programs | sort
printf '#!/bin/sh\necho copied\n' >tool; chmod +x tool; sbcast -f tool $PWD/copy && srun -n 2 ./copy
sbcast programs $PWD/copy || echo exists

# Four steps run side by side. The fifth waits for them unless it overlaps.
for n in 1 2 3 4; do srun --exclusive -N1 -n1 sh -c "touch began-$n; until [ -e go ]; do sleep 0.1; done" & done
until [ "$(ls | grep -c began)" = 4 ]; do sleep 0.1; done
srun --exclusive -N1 -n1 ls go &
srun --overlap --mem=0 -N1 -n1 echo overlapping
touch go; wait
END
sbatch -Q -W job.sh; echo "exit $?"; cat job.txt
grep -o -m 1 'task 3: Exited with exit code 3' errors.txt
