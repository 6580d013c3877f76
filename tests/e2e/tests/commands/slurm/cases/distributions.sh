mapfile -t nodes < <(sinfo -h -N -o %N)
printf '#!/bin/bash\necho "$SLURM_PROCID:${SLURMD_NODENAME: -1}"\n' >where; chmod +x where
printf '%s\n' "${nodes[1]} # the first rank" "${nodes[0]}*2" "${nodes[1]}" "${nodes[0]}" >hosts
SLURM_HOSTFILE=hosts srun --mem=99 ./where | sort | xargs
srun --mem=99 -m arbitrary -w "${nodes[2]},${nodes[0]},${nodes[2]}" ./where | sort | xargs
sbatch -Q -W --mem=99 -w "${nodes[0]},${nodes[1]}" --ntasks-per-node=4 -m plane=2 -o out --wrap '
  srun ./where | sort | xargs
  SLURM_HOSTFILE=hosts srun -n 3 -m arbitrary ./where | sort | xargs
  SLURM_HOSTFILE=hosts srun -n 6 -m arbitrary ./where 2>&1 | grep -o "Too few NodeNames"'
cat out
