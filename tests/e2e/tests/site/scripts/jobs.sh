# The manual's jobs that need programs of the user.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

mpicc -o simulation /usr/src/examples/mpi/sum.c
example reference/jobs/jobs.md 'mpirun ./simulation' |
    sed "s/--ntasks 64 --nodes 4/--ntasks 4 --nodes 2/; s|/shared/run|$PWD|" >gang.sh
proffer job submit -J gang --wait ./gang.sh
proffer job logs gang | sort | is '0 1 2 3 node1:10 node1:10 node2:10 node2:10'

printf '#!/bin/sh\necho assembled\n' | install /dev/stdin assemble
job=$(example reference/jobs/results.md --retry-mem | bash)
proffer job wait "$job"
proffer job logs "$job" | is assembled

printf '#!/bin/sh\necho simulated\n' | install /dev/stdin simulate
proffer job wait "$(example reference/jobs/pilots.md --array | bash)"
cat ./*.out | grep -c simulated | is 11

proffer job submit -J container --wait --docker busybox -- ls /.dockerenv
proffer job logs container | is /.dockerenv
