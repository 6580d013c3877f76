# Scripts that are too long for a variable. The last job is not for a real Slurm.
{ echo '#!/bin/sh'; yes '# "a" \ comment' | head -c 150000; echo; echo 'echo "end $SLURM_ARRAY_TASK_ID"'; } >long.sh
id=$(sbatch --parsable --wait -a 1-2 -o 'out-%a' long.sh); cat out-1 out-2
scontrol write batch_script "$id" - | cmp - long.sh && echo "the same script"
{ cat long.sh; yes "#" | head -c 4100000; } | sbatch 2>&1 | grep -c 'limit of 4 MiB'
proffer job submit --wait -o "$PWD/plain" long.sh >/dev/null; cat plain
