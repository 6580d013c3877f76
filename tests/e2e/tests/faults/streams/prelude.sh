# Comes before each row. NAME is unique, and ROUND is the directory that the rows of one fault share.

# This file appears when the fault is over.
GO=$ROUND/go
# A script that prints "begun", creates the file in its argument, waits for GO, prints "last-line" and exits with 7.
WORK=$ROUND/work.sh
# More than the buffers between a server and its client hold.
BYTES=24000000
JSON="Content-Type: application/json"
SHARED="--network none -v $ROUND:$ROUND"

await() { until "$@"; do [ -d "$ROUND" ] || exit; sleep 0.3; done; }
announce() { (await test -e started; echo begun) & }
hold() { await test -e "$GO"; echo last-line; }

exits_with_7() { local code=0; "$@" || code=$?; [ $code = 7 ]; }

# Passes a stream on, and pauses after its first bytes until the fault is over. In a busy round, it only slows down.
pause() { pass "$1"; echo begun >&2; await trickle; cat; }
pass() { dd bs="$1" count=1 iflag=fullblock status=none; }
trickle() { [ ! -e "$ROUND/busy" ] || pass "${STEP:-8K}"; test -e "$GO"; }
slowly() { pause 1 >received; }
large_archive() { mkdir from; truncate -s $BYTES from/received; tar -C from -c received | pause 1M; }

# Runs a command that never ends by itself, and kills it after the fault.
endless() {
    "$@" >lines &
    await test -s lines
    echo begun
    await test -e "$GO"
    for pid in $(jobs -pr); do kill -KILL "$pid"; done
    wait $!
}

# until_line TEXT FOLLOWER... -- ACTION...: succeeds if the follower prints the text that the action causes after the fault.
until_line() {
    local text=$1 follower=() pid
    while shift; [ "$1" != -- ]; do follower+=("$1"); done
    "${follower[@]}" >lines &
    pid=$!
    await test -s lines
    echo begun
    await test -e "$GO"
    "${@:2}" >action.log 2>&1 &
    await eval "grep -q $text lines || ! kill -0 $pid"
    tail -n 1 lines
    kill $pid
}

# Succeeds if the console's stream at this address tells of a change after the fault.
until_change() {
    $CURL "$1" >lines &
    local pid=$! before
    await test -s lines
    echo begun
    await test -e "$GO"
    before=$(grep -c changed lines)
    proffer run true >action.log 2>&1 &
    await eval "[ \$(grep -c changed lines) -gt $before ] || ! kill -0 $pid"
    tail -n 1 lines
    kill $pid
}

# The query by which the console finds the running task of this name.
ids() {
    proffer tasks --json | python3 -c "import json, sys
print(next('framework={framework_id}&task={id}'.format(**one) for one in json.load(sys.stdin) if one['name'] == '$1'))"
}

# Starts the work as TASK, unless another row has done so.
task() {
    TASK=${ROUND##*/}-task
    if mkdir "$ROUND/task" 2>/dev/null; then
        proffer run --name "$TASK" --shell "truncate -s $BYTES large; exec sh $WORK" >"$ROUND/task.log" 2>&1 &
    fi
    await grep -qs begun "$ROUND/task.log"
    await proffer exec "$TASK" -- true
}

# Reserves a volume, and gives it one file of so many bytes.
volume() {
    proffer agent reserve "$AGENT" "$1" --role volumes --volume "$1:23"
    truncate -s "$2" old
    tar -cS old | proffer volume import --replace "$1"
}

container() { docker run -d --network none "$IMAGE" sleep 3600; }

job() {
    proffer job submit --job-name "$NAME" sh "$WORK" "$PWD/started"
    await test -e started
}

app() {
    cat >app.json <<END
{"id": "$NAME", "cmd": ": >$PWD/started; exec sleep 600", "cpus": 0.1, "mem": 64, "portDefinitions": [],
 "healthChecks": [{"protocol": "COMMAND", "command": {"value": "test -e $GO"}, "intervalSeconds": 2, "timeoutSeconds": 1}]}
END
}

# A healthy app. With the secret's value "two", it only becomes healthy after the fault.
app_with_secret() {
    printf one | proffer secret set "/$NAME"
    cat >app.json <<END
{"id": "$NAME", "cmd": "[ \$V = one ] || : >$PWD/started; exec sleep 600", "cpus": 0.1, "mem": 64, "portDefinitions": [],
 "secrets": {"v": {"source": "secret:/$NAME"}}, "env": {"V": {"secret": "v"}},
 "healthChecks": [{"protocol": "COMMAND", "command": {"value": "test \$V = one -o -e $GO"}, "intervalSeconds": 2, "timeoutSeconds": 1}]}
END
    proffer apply -f app.json
}

# Only this task has room on that agent. It outlasts a request to stop.
occupy_small_agent() {
    proffer agent reactivate small
    proffer run --cpus 0.05 --disk 100 --kill-grace 10m --shell \
        "trap ': >$PWD/started' TERM; : >$PWD/runs; until [ -e $GO ]; do sleep 0.3; done" >task.log 2>&1 &
    await test -e runs
}

# A registry on the engine's machine that answers no request about an image.
silent_registry() {
    cat >registry.sh <<END
case \$(busybox head -c 13) in
    */v2/app*) sh $WORK $PWD/started >/dev/null ;;
    *) busybox printf 'HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n'; cat >/dev/null ;;
esac
END
    docker run -d --network host -v "$ROUND:$ROUND" --name "$NAME" "$IMAGE" busybox nc -ll -p "$1" -e sh "$PWD/registry.sh"
    await docker exec "$NAME" sh -c "busybox netstat -ltn | busybox grep -q :$1"
    announce
}
