#!/bin/sh
# array.sh ELEMENTS SLOTS HQ: runs an array of `true` with HyperQueue's program. Its server and worker end with the
# caller's pid namespace.
set -eu
elements=$1 slots=$2 hq=$3
export HQ_SERVER_DIR="$PWD/server"
"$hq" server start >&2 &
"$hq" server wait --timeout 1m >&2
"$hq" worker start --cpus "$slots" >&2 &
timeout 60 "$hq" worker wait 1 >&2
"$hq" submit --wait --array "1-$slots" true >&2
echo started
"$hq" submit --wait --array "1-$elements" true >&2
echo finished
