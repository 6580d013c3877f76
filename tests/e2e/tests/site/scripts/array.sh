# An array writes to the shared home from both agents, and a dependent job adds the results.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

# shellcheck disable=SC2016
array=$(sbatch --parsable --array 1-20 -o %a.out --wrap 'echo $((SLURM_ARRAY_TASK_ID * SLURM_ARRAY_TASK_ID)) $(id -un)@$(hostname)')
sbatch --wait --dependency "afterok:$array" -o sum --wrap "awk '{ sum += \$1 } END { print sum }' *.out"
is 2870 <sum
cut -d ' ' -f 2 ./*.out | sort -u | is "$USER@node1 $USER@node2"
