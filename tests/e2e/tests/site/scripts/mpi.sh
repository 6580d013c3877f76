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
