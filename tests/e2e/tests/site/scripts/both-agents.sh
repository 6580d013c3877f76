# Waits until no agent has a problem, and runs a job and a container on node2.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

eventually 'proffer status >status && ! grep "Agent node" status'
sbatch --wait --nodelist node2 --mem 32 -o host --wrap hostname
is node2 <host
proffer job submit --wait --nodelist node2 --docker busybox --mem 32 -- true
