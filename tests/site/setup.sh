#!/usr/bin/env bash
# Sets up a cluster on an empty site as the manual says, with default settings: setup.sh CONTROL-MACHINES AGENTS
#
# It adds control1 at 10.0.0.5 and so on, node1 at 10.0.0.11 and so on, login and laptop. Each control machine is also a
# load balancer. users.sh describes the users.
set -euo pipefail
controls=$1 agents=$2
here=$(dirname "$(realpath "$0")")
PATH=$here:$PATH
started=()

in_background() {
    "$@" &
    started+=($!)
}

wait_for_all() {
    local pid
    for pid in "${started[@]}"; do wait "$pid"; done
    started=()
}

for number in $(seq 2 "$controls"); do in_background site add "control$number" "10.0.0.$((4 + number))"; done
for number in $(seq "$agents"); do in_background site add "node$number" "10.0.0.$((10 + number))"; done
in_background site add login 10.0.0.3
in_background site add laptop 10.0.0.2
site add control1 10.0.0.5
printed=$(site on control1 'proffer setup control --load-balancer')
wait_for_all

for number in $(seq 2 "$controls"); do
    site on "control$number" "$(grep '^proffer setup control' <<<"$printed") --load-balancer" >/dev/null
done
for number in $(seq "$agents"); do in_background site on "node$number" "$(grep '^proffer setup agent' <<<"$printed")"; done
"$here/users.sh"
wait_for_all
