# shellcheck shell=bash
# Functions for the scripts of this directory.

# check TITLE COMMAND...: the command must succeed.
check() {
    attempt 1 "$@"
}

# await TITLE COMMAND...: the command must succeed within 120 attempts.
await() {
    attempt 120 "$@"
}

attempt() {
    local left=$1 title=$2 output
    shift 2
    until output=$("$@" 2>&1); do
        left=$((left - 1))
        if [ "$left" = 0 ]; then
            printf 'FAILED: %s\n%s\n' "$title" "$output"
            exit 1
        fi
        sleep 1
    done
    echo "ok: $title"
}

# prints PATTERN COMMAND...: the command succeeds, and a line of its output matches.
prints() {
    local pattern=$1 output status=0
    shift
    output=$("$@") || status=$?
    echo "$output"
    [ "$status" = 0 ] && grep -q -- "$pattern" <<<"$output"
}

# fails COMMAND...: the command does not succeed.
fails() {
    ! "$@"
}
