#!/bin/sh
#SBATCH --job-name squares
#SBATCH --array 1-9
#SBATCH --mem 32M
#SBATCH --time 1
#SBATCH --output square-%a.txt

# Each element of the array gets its own number.
echo $((SLURM_ARRAY_TASK_ID * SLURM_ARRAY_TASK_ID))
