# Not for a real Slurm. A wrapper hides from srun that its program uses MPI.
cat >size.c <<'END'
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
int main(int count, char **words) {
    int rank, size;
    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (count > 1 && rank == 1) exit(9);
    MPI_Barrier(MPI_COMM_WORLD);
    printf("%d/%d\n", rank, size);
    return MPI_Finalize();
}
END
mpicc.mpich -o mpich.bin size.c && mpicc.openmpi -o openmpi.bin size.c
printf '#!/bin/sh\nname=./$1.bin; shift; exec "$name" "$@"\n' >wrapper; chmod +x wrapper
export TMPDIR=$PWD
job() { sbatch -Q -W -n 2 -N 1 --mem=2G -t 5 -o out -e errors --wrap "$1"; sort out | xargs; grep -c 'srun --mpi=pmix' errors; }

scontrol show config | grep MpiDefault | xargs
job 'srun ./wrapper openmpi || echo failed'
job 'srun false || echo failed'

echo 'mpi_default = "pmix"' | proffer job policy apply - >/dev/null
scontrol show config | grep MpiDefault | xargs
job 'srun ./wrapper openmpi'
job 'srun ./wrapper mpich'
# MPICH 5 needs this variable to choose between PMI and PMIx.
job 'srun printenv MPIR_CVAR_PMI_VERSION'
job 'srun ./wrapper openmpi crash || echo failed'
srun -Q -n 2 -N 1 --mem=2G ./wrapper openmpi | sort | xargs

# Programs without MPI run as before: without Open MPI in PATH, and beside a task that has failed.
job 'srun=$(command -v srun); PATH=/nowhere $srun /bin/echo plain'
cat >second_survives <<'END'
[ $SLURM_PROCID = 1 ] || exit 3
until grep -q 'task 0: Exited' errors; do sleep 0.05; done
END
job 'srun sh second_survives; grep -c "Terminating\|task 1" errors'
