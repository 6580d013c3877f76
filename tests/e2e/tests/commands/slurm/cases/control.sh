# Slurm 22.05 fails `wait_job` for a pending job, although its manual says that it waits.
id=$(sbatch --parsable -H -a 1-3 -N 2 -o /dev/null --wrap 'srun sleep 300')
scontrol release "${id}_2"; scontrol wait_job "${id}_2"; echo "waited $?"
squeue -h -j "$id" -o '%K %t' | sort
until scontrol show step "${id}_2.0" >step; do sleep 0.1; done
grep -o 'State=RUNNING\|Nodes=.*Name=sleep' step
scontrol show step "${id}_2.7" | grep -o 'not found'
scancel "$id"; scontrol wait_job "$id" 2>&1 | grep -o 'no longer running'
