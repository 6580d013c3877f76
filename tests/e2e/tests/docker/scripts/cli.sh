# Steps with the docker CLI.
source "$(dirname "$0")/checks.sh"

web='mkdir -p /www && echo hello >/www/index.html && trap "exit 0" TERM && { httpd -f -p 80 -h /www & echo up; wait; }'

exit_codes() {
    prints out docker run --rm "$IMAGE" sh -c 'echo out; echo error >&2' 2>errors
    prints error cat errors
    exits 3 '^$' docker run --rm "$IMAGE" sh -c 'exit 3'
    exits 125 'Minimum memory limit' docker run --rm --memory 1m "$IMAGE" true
    exits 125 'nowhere not found' docker run --rm --network nowhere "$IMAGE" true
    exits 125 'Unable to find image' docker run --rm 127.0.0.1:1/missing true
    exits 126 'permission denied' docker run --rm "$IMAGE" /etc
    exits 127 'no such file or directory' docker run --rm "$IMAGE" /bin/missing
    exits 1 'No such container: missing' docker logs missing
    eventually '' leftovers
}

input_and_terminals() {
    # The output comes after the end of the input, so the connection has to stay half open.
    prints $'hi\nend' docker run --rm -i "$IMAGE" sh -c 'cat; echo end' <<<hi
    head -c 3000000 /dev/urandom >random
    docker run --rm -i "$IMAGE" cat <random | cmp - random

    # The size is set after the start. The pipe stays open, because its end would close the terminal.
    mkfifo keys
    exec 3<>keys
    echo 'until [ "$(stty size)" = "30 100" ]; do sleep 0.1; done; tty; exit $((3 + 4))' >&3
    exits 7 /dev/pts/0 with_terminal "docker run --rm -it $IMAGE sh" <&3

    docker run --rm --name trapping "$IMAGE" sh -c 'trap "exit 9" TERM; echo ready; sleep 600 & wait' >trapping &
    eventually ready cat trapping
    kill $!
    local code=0
    wait $! || code=$?
    prints 9 echo $code
    eventually '' leftovers
}

detached() {
    docker events --filter container=web --format '{{.Action}}' --since "$(date +%s)" >events 2>&1 &
    echo $! >events.pid
    docker run -d --name web -p 8000:80 -e constraint:node==node2 "$IMAGE" sh -c "$web"
    docker run -d --name picked -p 80 --label kind=picked -e 'affinity:container!=web' "$IMAGE" sh -c "$web"
    prints node2 agents_of web
    prints node1 agents_of picked
    eventually hello fetch 8000 /
    eventually hello fetch "$(docker port picked 80 | sed -n '1s/.*://p')" /
    exits 125 'is already in use' docker run --name web "$IMAGE" true
    exits 125 'port is already allocated' docker run --rm -p 8000:80 "$IMAGE" true

    eventually 'picked web' names --all
    prints picked names --filter label=kind=picked
    prints picked names --last 1
    prints 'web node2' docker ps --filter name=web --format '{{.Names}} {{.Label "proffer.agent"}}'
    prints /web docker inspect --format '{{.Name}}' "$(docker ps --quiet --filter name=web)"
    prints /web docker inspect --format '{{.Name}}' node2/web
    prints web docker stats --no-stream --format '{{.Name}}' web
    exits 0 httpd docker top web
}

logs_exec_and_copy() {
    docker logs --follow web >followed 2>&1 &
    echo $! >logs.pid
    eventually up cat followed
    docker exec web sh -c 'echo more >/proc/1/fd/1'
    eventually $'up\nmore' cat followed
    prints more docker logs --tail 1 web

    prints '/www b' docker exec --workdir /www --env a=b web sh -c 'echo $PWD $a'
    prints $'hi\nend' docker exec -i web sh -c 'cat; echo end' <<<hi
    exits 5 '^$' docker exec web sh -c 'exit 5'
    exits 0 /dev/pts/0 with_terminal 'docker exec -it web tty'

    docker cp random web:/www/random
    fetch 8000 /random | cmp - random
    docker cp web:/www copied
    cmp copied/random random
    exits 1 /missing docker cp web:/missing .
    curl --silent --fail --unix-socket "${DOCKER_HOST#unix://}" --header 'Accept-Encoding: gzip' --output uncompressed \
        'http://localhost/containers/web/archive?path=/www/index.html'
    prints hello tar --extract --to-stdout <uncompressed
}

stop() {
    docker stop web
    docker kill picked
    prints $'0\n137' docker wait web picked
    eventually '' names
    prints 'picked web' names --all
    exits 7 'connect' fetch 8000 /
    exits 1 'is not running' docker exec web true
    prints $'up\nmore' docker logs web
    docker cp web:/www/index.html .
    prints hello cat index.html
    timeout 60 tail --pid "$(cat logs.pid)" --sleep-interval 0.1 --follow /dev/null
}

start_again() {
    docker start web
    prints node2 agents_of web
    eventually hello fetch 8000 /
    docker restart web
    eventually hello fetch 8000 /
    exits 1 'running container|container is running' docker rm web
}

remove() {
    docker rm --force web picked
    exits 7 'connect' fetch 8000 /
    prints '' names --all
    prints '' leftovers
    eventually 'create start die start die start die destroy' \
        bash -c 'grep -xE "create|start|die|destroy" events | paste -sd " "'
    kill "$(cat events.pid)"
    prints free docker run --rm --name web -p 8000:80 "$IMAGE" echo free
}

too_large() {
    exits 125 'needs 1024000 MiB .* has free is 8[0-9]{3}' docker run --rm --memory 1000g "$IMAGE" true
    exits 125 'no agent meets constraint:node==node9' docker run --rm -e constraint:node==node9 "$IMAGE" true
    prints '' names --all
}

# echo_lines FIRST LAST
echo_lines() {
    seq "$1" "$2" | xargs -P 4 -n 1 docker run --rm "$IMAGE" echo
}

# build BUILDKIT: builds an image, runs it on both agents, and does both again under the same name.
build() {
    local version agent
    mkdir -p context
    printf 'FROM %s\nCOPY version /\nRUN cat /version >/built\nCMD ["cat", "/built"]\n' "$IMAGE" >context/Dockerfile
    for version in "first$1" "second$1"; do
        echo "$version" >context/version
        DOCKER_BUILDKIT=$1 docker build --tag "built:$1" context >output 2>&1 || { cat output >&2 && false; }
        exits 0 "$([ "$1" = 1 ] && echo 'exporting to image' || echo 'Step 1/4')" cat output
        for agent in node1 node2; do
            docker run --name "$agent" -e "constraint:node==$agent" "built:$1" >printed
            prints "$version" cat printed
            prints "$agent" agents_of "$agent"
        done
        docker rm node1 node2
    done
    prints "built:$1" docker images --format '{{.Repository}}:{{.Tag}}' "built:$1"
    echo 'RUN false' >>context/Dockerfile
    exits 1 'code: 1' env "DOCKER_BUILDKIT=$1" docker build --force-rm context
}

"$@"
