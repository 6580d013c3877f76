# Steps in which a process on the way dies while `docker run` has not got all output of a container that has ended.
source "$(dirname "$0")/checks.sh"

# read_late NAME BYTES OPTION...: runs a container whose output is only read once the file `read` exists.
read_late() {
    {
        local code=0
        docker run --name "$1" "${@:3}" "$IMAGE" busybox head -c "$2" /dev/zero 2>"$1.errors" || code=$?
        echo "$code" >"$1.code"
    } | {
        until [ -e read ]; do sleep 0.1; done
        wc -c >"$1.bytes"
    }
}

# begin BYTES...: runs two containers for each size, and returns when those of the first size have ended.
begin() {
    local bytes
    for bytes; do
        read_late "plain-$bytes" "$bytes" &>/dev/null &
        read_late "terminal-$bytes" "$bytes" --tty &>/dev/null &
    done
    eventually $((2 * $#)) count docker ps --all --quiet --filter status=running --filter status=exited
    # Unlike `docker run`, this command does not wait for the output.
    prints $'0\n0' docker wait "plain-$1" "terminal-$1"
}

# check BYTES...: each `docker run` has either printed everything, or failed with a message.
check() {
    local bytes name
    touch read
    for bytes; do
        for name in "plain-$bytes" "terminal-$bytes"; do
            eventually '' test -s "$name.bytes"
            if [ "$(cat "$name.code")" = 0 ]; then
                prints "$bytes" cat "$name.bytes"
            else
                exits 0 . cat "$name.errors"
            fi
        done
    done
}

"$@"
