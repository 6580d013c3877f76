# The signal before the time limit, a requeue, and a step that saves its work when the job is cancelled.
sbatch -Q -W <<'END'
#!/bin/bash
#SBATCH --mem=99 --time=2 --signal=B:USR1@115 --requeue --open-mode=append -o log.txt -e errors.txt
trap 'echo saved | tee state; scontrol requeue $SLURM_JOB_ID; sleep 600' USR1
echo "run ${SLURM_RESTART_COUNT:-0}"
[ -e state ] && exit 0
sleep 600 & wait
END
echo "exit $?"; cat log.txt

cat >work.sh <<'END'
trap 'echo "USR2 $SLURM_PROCID"' USR2
trap 'sleep 1; echo "TERM $SLURM_PROCID" >>saved.txt; exit' TERM
echo ready
while :; do sleep 600 & wait; done
END
lines() { until [ "$(grep -cs "$1" "$2")" = 2 ]; do sleep 0.1; done; grep "$1" "$2" | sort; }
id=$(sbatch --parsable --mem=99 -N 2 -o work.txt --wrap 'srun bash work.sh')
lines ready work.txt
scancel --signal=USR2 "$id"; lines USR2 work.txt
scancel "$id"; lines TERM saved.txt
