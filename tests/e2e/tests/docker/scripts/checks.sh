# Checks for the scripts beside this file. A script runs the one step that its argument names.
set -Eeuo pipefail
trap 'echo "${BASH_SOURCE[0]}:$LINENO failed: $BASH_COMMAND" >&2' ERR

fail() {
    echo "${BASH_SOURCE[2]}:${BASH_LINENO[1]}: $1" >&2
    exit 1
}

# prints TEXT COMMAND...: the command succeeds, and its standard output is the text.
prints() {
    local printed
    printed=$("${@:2}") || fail "${*:2} ended with $? and printed '$printed'"
    [ "$printed" = "$1" ] || fail "${*:2} printed '$printed' instead of '$1'"
}

# exits CODE PATTERN COMMAND...: the command ends with the code, and its output or errors match the regular expression.
exits() {
    local printed code=0
    printed=$("${@:3}" 2>&1) || code=$?
    [[ $code = "$1" && $printed =~ $2 ]] || fail "${*:3} ended with $code and '$printed' instead of $1 and '$2'"
}

# eventually TEXT COMMAND...: repeats the command until its standard output is the text.
eventually() {
    local printed end=$((SECONDS + 60))
    until printed=$("${@:2}" 2>&1) && [ "$printed" = "$1" ]; do
        [ $SECONDS -lt $end ] || fail "${*:2} still prints '$printed' instead of '$1'"
        sleep 0.1
    done
}

sorted() { "$@" | LC_ALL=C sort | paste -sd ' '; }

count() { "$@" | wc -l; }

names() { sorted docker ps --format '{{.Names}}' "$@"; }

# Prints the agents that have these containers. It asks the engines themselves.
agents_of() {
    local ids
    ids=$(docker inspect --type container --format '{{.Id}}' "$@")
    {
        docker -H "$ENGINE1" ps --all --quiet --no-trunc | sed 's/$/ node1/'
        docker -H "$ENGINE2" ps --all --quiet --no-trunc | sed 's/$/ node2/'
    } | grep -F "$ids" | cut -d ' ' -f 2 | sort | paste -sd ' '
}

# Prints the containers, networks and volumes that are left on the engines.
leftovers() {
    local engine
    for engine in "$ENGINE1" "$ENGINE2"; do
        docker -H "$engine" ps --all --format '{{.Names}}'
        docker -H "$engine" network ls --filter type=custom --format '{{.Name}}'
        docker -H "$engine" volume ls --quiet
    done
}

# fetch PORT PATH: requests a page from a published port at the front's address.
fetch() { curl --silent --show-error --fail --max-time 30 "http://$FRONT_HOST:$1$2"; }

# Runs a command line with a terminal of 30 rows and 100 columns, and passes standard input to it.
with_terminal() { script --quiet --return --command "stty rows 30 cols 100 && $1" /dev/null; }
