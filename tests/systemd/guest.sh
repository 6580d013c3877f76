#!/bin/sh
# Runs one topic of run.sh, inside the virtual machine.
set -eu
trap '[ $? = 0 ] || tail -n 20 /tmp/*.log' EXIT

# service NAME ARGUMENT...: runs proffer as the unit NAME, with its output in /tmp/NAME.log.
service() {
    name=$1
    shift
    systemd-run --quiet --unit "$name" -p DefaultDependencies=no -p "StandardOutput=append:/tmp/$name.log" /bin/proffer "$@"
}

# check TITLE COMMAND...: repeats the command until it succeeds. The topic fails after three minutes.
check() {
    title=$1
    shift
    deadline=$(($(date +%s) + 180))
    until "$@" >/tmp/check.log 2>&1; do
        [ "$(date +%s)" -lt "$deadline" ] || { echo "FAILED: $title" && exit 1; }
        sleep 1
    done
    echo "ok: $title"
}

# once TITLE COMMAND...: the command must succeed at the first try.
once() {
    title=$1
    shift
    "$@" >/tmp/check.log 2>&1 || { echo "FAILED: $title" && exit 1; }
    echo "ok: $title"
}

# prints PATTERN COMMAND...: whether the command's output matches, whatever its exit code is.
prints() {
    pattern=$1
    shift
    output=$("$@" 2>&1) || true
    echo "$output"
    echo "$output" | grep -qE -- "$pattern"
}

ip link set lo up
# shellcheck source=/dev/null
. /topic.sh
echo "all checks passed"
