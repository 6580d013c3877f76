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

# busy NAME: prints a shell line that keeps the first core busy.
busy() {
    echo "exec taskset 1 sh -c 'printf busy-$1 >/proc/self/comm; while :; do :; done'"
}

ticks() {
    cat /proc/[0-9]*/stat 2>/dev/null | awk -v name="(busy-$1)" '$2 == name { print $14 + $15; found = 1 } END { exit !found }'
}

# has_ratio A B RATIO: whether the busy task A gets that many times the CPU time of B, give or take a third.
has_ratio() {
    a=$(ticks "$1") && b=$(ticks "$2") && sleep 5 && a=$(($(ticks "$1") - a)) && b=$(($(ticks "$2") - b)) || return
    echo "$a and $b ticks"
    [ "$b" -gt 0 ] && [ $((3 * a)) -ge $((2 * $3 * b)) ] && [ $((3 * a)) -le $((4 * $3 * b)) ]
}

ip link set lo up
# shellcheck source=/dev/null
. /topic.sh
echo "all checks passed"
