# The directory, variables and files of jobs.
cat >job.sh <<'END'
#!/bin/bash
   
  # Neither of these lines ends the directives.
#SBATCH --job=first -N 2 --tasks-per-node 2   # a comment
#SBATCH -c 2 --mem=1G --time=0-0:5 --job-name=second
[ "$PWD $HOME $(id -u)" = "$BEFORE" ] && [ "$SLURM_SUBMIT_DIR" = "$PWD" ] && [ -w "$TMPDIR" ] && echo "same place"
printf '[%s]' "$@" "$TEXT" "$(umask)" "$(ulimit -s)"; module
for name in JOB_NAME NTASKS NPROCS NNODES TASKS_PER_NODE JOB_CPUS_PER_NODE CPUS_ON_NODE CPUS_PER_TASK MEM_PER_NODE \
    NTASKS_PER_NODE JOB_PARTITION PROCID LOCALID NODEID GTIDS RESTART_COUNT; do
    echo "$name=$(printenv SLURM_$name)"
done
[ "$(scontrol show hostnames | head -n 1)" = "$SLURMD_NODENAME" ] && echo "first node" >&2
exit 3
#SBATCH --nonsense
END
module() { echo " exported function"; }
export -f module
export BEFORE="$PWD $HOME $(id -u)" TEXT=$'two\nlines $x'
umask 027; ulimit -S -s 4096
id=$(sbatch --parsable --wait job.sh "a b" "it's" --mem); echo "exit $?"
cat "slurm-$id.out"; stat -c %a "slurm-$id.out"

sbatch -W --mem=99 --export=NONE -o none.txt --wrap 'echo "[$TEXT] [$SLURM_NTASKS] [$SLURM_CPUS_PER_TASK] $SLURM_JOB_NAME"' | tr -d 0-9
cat none.txt

mkdir sub; echo input >sub/in
sbatch -Q -W --mem=99 -D sub -J part -a 5-15:5%2 -i in -o '%x-%3a-%s-%t%%' -e 'error-%j' <<'END'
#!/bin/sh
echo $(cat) $SLURM_ARRAY_TASK_ID $SLURM_ARRAY_TASK_STEP $SLURM_ARRAY_TASK_COUNT $SLURM_ARRAY_TASK_MAX
[ -e "error-$((SLURM_JOB_ID))" ] && echo "own number" >&2
END
grep . sub/part*; cat sub/error-*

# The profile of a login shell may replace PATH.
printf '#!/bin/bash -le\nshopt -q login_shell; srun echo "$1" ${0##*/}; false; echo too far\n' >login.sh
sbatch -Q -W --mem=99 -o login.txt login.sh "logged in"; echo "exit $?"; tail -n 1 login.txt
