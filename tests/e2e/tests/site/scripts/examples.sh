# The commands of examples/README.md, in a copy of that directory.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

cp -r /usr/src/examples/. .
follow() { example ../examples/README.md "$1" | bash -e; }
redis() { proffer run -- redis-cli -h cache.vip.proffer "$@"; }

follow cache.yaml
eventually 'redis set visits 7 | is OK'
proffer app restart /examples/cache
eventually 'redis get visits | is 7'
proffer app rm /examples/cache

follow squares.sh | tail -n 9 | is '1 4 9 16 25 36 49 64 81'
follow job.sh | grep : | sort | is 'node1:3 node2:3'

as_operator follow policy.toml
if sbatch --time 5:00:00 --wrap true; then false; fi
sbatch --wait --time 5:00:00 --partition long --wrap true
