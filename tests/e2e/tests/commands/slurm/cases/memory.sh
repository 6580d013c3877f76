# Kills for lack of memory. A real Slurm needs task/cgroup for these, and may show other states for steps on other nodes.
hog='head -c 300M /dev/zero | tail -c 300M | wc -c >/dev/null'
state() { sacct -n -P -j "$1" -o State | head -n 1; }
job=$(sbatch -W --parsable --mem=99 -o script.out --wrap "$hog"); echo "script: $? $(state "$job")"
grep -c "Detected 1 oom-kill event(s) in StepId=$job.batch" script.out
job=$(sbatch -W --parsable --mem=99 -N 2 -o step.out --wrap "srun sh -c '[ \$SLURM_PROCID = 0 ] || $hog'; echo srun: \$?")
echo "other node: $? $(state "$job") $(state "$job.0")"
grep -c "Detected 1 oom-kill event(s) in StepId=$job.0" step.out
grep '^srun: [0-9]' step.out
