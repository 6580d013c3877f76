# Each script here runs as an ordinary user on the laptop or the login node, in a new directory.
# shellcheck shell=bash disable=SC2034
set -euo pipefail
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2' ERR
scripts=$(dirname "${BASH_SOURCE[0]}")
cd "$(mktemp -d -p "$HOME")"

# example PAGE TEXT: prints the first code block of a page of the manual that contains this text.
example() {
    python3 -c '
import re, sys
blocks = re.findall(r"^```\w+\n(.*?)^```", open(sys.argv[1]).read(), re.S | re.M)
print(next(block for block in blocks if sys.argv[2] in block))' "/usr/src/docs/$1" "$2"
}

# is TEXT: fails unless the input is this text, with spaces between its lines.
is() {
    local actual
    actual=$(paste -s -d ' ')
    [ "$actual" = "$1" ] || { echo "expected: $1"$'\n'"actual:   $actual" >&2 && false; }
}

# eventually LINE: repeats a line until it succeeds.
eventually() {
    local end=$((SECONDS + 90))
    while [ $SECONDS -lt $end ]; do
        ! eval "$1" 2>/dev/null || return 0
        sleep 0.2
    done
    eval "$1"
}

# as_operator COMMAND...: runs a command with the administrator's token, if the test has provided it.
as_operator() { PROFFER_TOKEN_FILE=~/operator.token "$@"; }

# drains_queue COMMAND...: fails unless this sample of a work queue runs a good and a bad job.
drains_queue() {
    mkdir -p queue/waiting
    echo true >queue/waiting/good
    echo false >queue/waiting/bad
    "$@" --until-empty queue
    find queue/{done,failed} -type f | is 'queue/done/good queue/failed/bad'
}
