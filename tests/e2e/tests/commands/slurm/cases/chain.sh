# A script that submits itself, and jobs that depend on single elements.
cat >link.sh <<'END'
#!/bin/bash
#SBATCH --mem=99 -o chain.txt --open-mode=append
[ "$1" -lt 3 ] && sbatch -Q --dependency=afterok:$SLURM_JOB_ID "$0" $(($1 + 1))
echo "link $1"
END
sbatch -Q link.sh 1
until grep -qs "link 3" chain.txt; do sleep 0.1; done
cat chain.txt
array=$(sbatch --parsable --mem=99 -a 0-1 --wrap 'exit $SLURM_ARRAY_TASK_ID')
sbatch -Q -W --mem=99 -d "afterok:${array}_1?afterok:${array}_0" --wrap true; echo "one of two: $?"
sbatch -Q -W --mem=99 -d "afternotok:${array}_1,afterany:$array" --wrap 'exit 4'; echo "both: $?"
