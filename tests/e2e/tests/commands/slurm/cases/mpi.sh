# An allreduce on two nodes. Not for a real Slurm, whose srun does not recognise the family of a program.
cat >sum.c <<'END'
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
int main(int count, char **words) {
    int rank, size, sum;
    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    if (count > 1 && rank == 1) MPI_Abort(MPI_COMM_WORLD, 9);
    MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    printf("%d/%d=%d@%s,%s\n", rank, size, sum, getenv("SLURMD_NODENAME"), getenv("LATER"));
    return MPI_Finalize();
}
END
cat >exchange.c <<'END'
#include <slurm/pmi2.h>
#include <stdio.h>
int main(void) {
    int spawned, size, rank, application, length;
    char job[99], value[99];
    PMI2_Init(&spawned, &size, &rank, &application);
    PMI2_Job_GetId(job, sizeof job);
    if (rank == size - 1) PMI2_KVS_Put("key", "value");
    PMI2_KVS_Fence();
    PMI2_KVS_Get(job, PMI2_ID_NULL, "key", value, sizeof value, &length);
    printf("%d/%d=%s\n", rank, size, value);
    return PMI2_Finalize();
}
END
mpicc.mpich -o mpich sum.c && mpicc.openmpi -o openmpi sum.c && cc -o exchange exchange.c -lpmi2
sbatch -Q -W -w "${NODE}[1-2]" <<'END'
#!/bin/bash
#SBATCH --ntasks-per-node=2 --mem=2G -t 5 -o job.txt -e errors.txt
export LATER=x OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
# Agents on loopback addresses form one node of Open MPI, which needs one temporary directory.
export TMPDIR=$PWD
show() { echo "$*:" $("$@" | sed "s/@$SLURMD_NODENAME,/ first /; s/@.*,/ second /" | sort); }
show srun --mpi=pmi2 ./exchange
for family in mpich openmpi; do
    show srun ./$family
    show srun -n 2 -l ./$family
    show mpirun.$family ./$family
    srun ./$family abort || echo aborted
done
show mpirun.mpich -bootstrap slurm ./mpich
show mpirun.mpich -bootstrap slurm -rmk slurm ./mpich
show mpirun.mpich -launcher slurm -hosts ${NODE}2,${NODE}1 -n 2 ./mpich
show mpirun.openmpi --mca plm slurm ./openmpi
END
cat job.txt; cat errors.txt >&2
