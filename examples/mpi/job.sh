#!/bin/sh
#SBATCH --job-name sum
#SBATCH --nodes 2
#SBATCH --mem 1G
#SBATCH --time 1
#SBATCH --output sum.txt

# mpirun finds the job's agents by itself.
mpirun ./sum
