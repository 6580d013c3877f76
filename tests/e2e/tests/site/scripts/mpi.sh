# Runs an MPI program on two agents, with mpirun and with srun: mpi.sh mpich|openmpi4|openmpi5
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

case $1 in
mpich) export PATH=/opt/mpich/bin:$PATH MPICH_CC=gcc LD_RUN_PATH=/opt/mpich/lib ;;
openmpi5) export PATH=/opt/conda/bin:$PATH OMPI_CC=gcc ;;
esac
mpicc -o sum /usr/src/examples/mpi/sum.c
launchers=(mpirun srun)
# Open MPI rejects this common option beside a list of excluded interfaces.
[ "$1" = mpich ] || launchers+=("mpirun --mca btl_tcp_if_include eth0")
for launcher in "${launchers[@]}"; do
    sbatch --wait --nodes 2 --mem 1G --time 1 -o out -e errors --wrap "$launcher ./sum" || { cat errors >&2 && false; }
    sort out | is 'node1:3 node2:3'
done
srun --nodes 2 --mem 1G --time 1 ./sum | sort | is 'node1:3 node2:3'
printf '#!/bin/sh\nexec ./$PROGRAM\n' | install /dev/stdin wrapper.sh
PROGRAM=sum srun --nodes 2 --mem 1G --time 1 ./wrapper.sh | sort | is 'node1:3 node2:3'

# A wrapper that srun cannot see through must not let each rank compute alone.
if [ "$1" != mpich ]; then
    printf '#!/bin/sh\nexec "./$(echo SUM | tr A-Z a-z)"\n' | install /dev/stdin hidden.sh
    (srun --nodes 2 --mem 1G --time 1 ./hidden.sh >/dev/null 2>errors || echo failed) | is failed
    grep -q -- 'srun --mpi=pmix' errors
    (srun --nodes 2 --mem 1G --time 1 --output 'rank.%t' ./hidden.sh 2>errors || echo failed) | is failed
fi

# Nothing connects the tasks of a plain command or of `job step`, so both must warn.
proffer job submit --test-only --ntasks 2 --chdir "$PWD" -- ./sum 2>errors
grep -q 'each task runs it separately' errors
proffer job submit --test-only --ntasks 2 --chdir "$PWD" -- hostname 2>errors
(grep -c 'uses MPI' errors || true) | is 0
sbatch --wait --ntasks 2 --mem 1G --time 1 -o out -e errors --wrap '"$PROFFER_PROGRAM" job step ./sum || true'
grep -q 'each task runs it separately' errors

# The ranks can still talk to each other during the grace period of a cancelled job.
cat >save.c <<'END'
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
static volatile sig_atomic_t is_ending;
static void note(int number) { is_ending = number; }
int main(void) {
    int one = 1, sum;
    MPI_Init(NULL, NULL);
    signal(SIGTERM, note);
    MPI_Barrier(MPI_COMM_WORLD);
    fclose(fopen("started", "w"));
    while (!is_ending) usleep(10000);
    /* Writing the checkpoint takes longer than Open MPI waits for a lost server. */
    for (int left = 4; left > 0;) left = sleep(left);
    MPI_Allreduce(&one, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    MPI_Finalize();
    printf("saved:%d\n", sum);
}
END
if [ "$1" != mpich ]; then
    mpicc -o save save.c
    (eventually 'ls | grep -qx started' && scancel --name save) &
    sbatch --wait --job-name save --nodes 2 --mem 1G --time 2 -o out -e errors --wrap 'srun ./save' || true
    is 'saved:2 saved:2' <out
fi

# A job without #SBATCH lines reaches its agents in another way.
printf '#!/bin/sh\nexec mpirun ./sum\n' | install /dev/stdin gang.sh
proffer job submit --wait --nodes 2 --ntasks 2 --mem 1G --time 1m --chdir "$PWD" --export PATH --output out --error errors ./gang.sh ||
    { cat errors >&2 && false; }
sort out | is 'node1:3 node2:3'

# Without a directory, each rank starts in its own agent's sandbox, even if the job only finds mpirun later.
install /dev/stdin late.sh <<END
#!/bin/sh
PATH=$PATH
exec mpirun sh -c 'test . -ef "\$PROFFER_SANDBOX" && exec $PWD/sum'
END
proffer job submit --wait --nodes 2 --ntasks 2 --mem 1G --time 1m --output "$PWD/out" --error "$PWD/errors" ./late.sh ||
    { cat errors >&2 && false; }
sort out | is 'node1:3 node2:3'
