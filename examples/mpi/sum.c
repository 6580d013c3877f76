// Each rank prints its machine's name and the sum of all ranks' numbers, counted from 1.
#include <mpi.h>
#include <stdio.h>
#include <unistd.h>

int main(void) {
    int number, sum;
    char host[64];
    MPI_Init(NULL, NULL);
    MPI_Comm_rank(MPI_COMM_WORLD, &number);
    number++;
    MPI_Allreduce(&number, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    gethostname(host, sizeof host);
    printf("%s:%d\n", host, sum);
    return MPI_Finalize();
}
