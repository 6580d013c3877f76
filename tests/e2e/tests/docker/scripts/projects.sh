# Steps of a developer with the project in blog/, and with files that only their own machine has.
source "$(dirname "$0")/checks.sh"

export DOCKER_BUILDKIT=0

up() {
    cp -r "$(dirname "$0")/blog" . && cd blog
    echo hunter2 >password
    mkdir site/old && touch site/old/page
    exits 0 'containers get a copy of .*/blog/site' docker compose up -d
    eventually 'home|red|hunter2|start|queue' page
    exits 0 '^(node1 node1 node1|node2 node2 node2)$' agents_of $(docker compose ps -q)
    exits 1 'Read-only' docker compose exec -T web touch /site/new
    prints '' ls data

    # Another project goes to the other agent, and has its own copies.
    docker compose -p other up -d queue db
    prints 'node1 node2' agents_of blog-db-1 other-db-1
    docker compose -p other down -t 0
}

page() { docker compose exec -T web sh -c 'cat /site/index /colour /run/secrets/password; wget -qO- db/starts queue/name' | paste -sd '|'; }

# An edit arrives at the next start, and what the database has written outlives its container.
edit() {
    cd blog
    echo edited >site/index
    echo blue >colour
    exits 0 'outdated copy of .*/colour; restart.*edited' docker compose exec -T web cat /site/index
    prints page docker compose exec -T web ls /site/old
    rm -r site/old
    docker compose restart -t 0 web
    eventually 'edited|blue|hunter2|start|queue' page
    exits 1 'No such file' docker compose exec -T web ls /site/old
    docker compose down -t 0
    docker compose up -d
    eventually 'edited|blue|hunter2|start|start|queue' page
    docker compose down -t 0
}

single_files_stay_files() {
    local volume
    volume=$(docker volume ls -q --filter name=proffer-file | head -n 1)
    exits 125 'holds the copy of a file' docker run --rm -v "$volume:/v" "$IMAGE" ln -sf / /v/file
    ln -s "$PWD/blog/password" blog/site/link
    exits 1 'No such file' docker run --rm -v "$PWD/blog/site:/site" "$IMAGE" cat /site/link
}

push() {
    printf 'FROM %s\nRUN echo pushed >/file\n' "$IMAGE" | docker build -q -t localhost:5000/ann/app:1 -
    exits 1 'cannot reach the registry' docker push localhost:5000/ann/app:1
    echo '{"version": 0.1, "storage": {"inmemory": {}}, "http": {"addr": "127.0.0.1:5000"}}' >registry.yml
    docker-registry serve registry.yml >/dev/null 2>&1 &
    trap "kill $!" EXIT
    eventually '{}' curl -s localhost:5000/v2/
    exits 0 '1: digest: sha256:' docker push localhost:5000/ann/app:1
    exits 0 'Layer already exists' docker push --all-tags localhost:5000/ann/app
    local accept='Accept: application/vnd.oci.image.manifest.v1+json' repository=localhost:5000/v2/ann/app layer
    layer=$(curl -fsS -H "$accept" $repository/manifests/1 | grep -o 'sha256:[0-9a-f]*' | tail -n 1)
    prints pushed bash -c "curl -fsS $repository/blobs/$layer | tar -xzO file"
}

api() { curl -fsS --unix-socket "${DOCKER_HOST#unix://}" -H 'Content-Type: application/json' "$@"; }

like_an_engine() {
    exits 1 '[Nn]o such object' docker inspect missing
    docker network create 'my net'
    exits 0 '[0-9]/[0-9]' docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' 'my net'
    docker run -d --name first -e constraint:node==node2 --network 'my net' -v /anonymous "$IMAGE" httpd -f -h /etc
    prints '' docker -H "$ENGINE1" network ls -q --filter 'name=my net'
    printf 'FROM %s\nRUN wget -q first/hostname\n' "$IMAGE" | docker build -q --network 'my net' -

    local volume
    volume=$(docker inspect -f '{{(index .Mounts 0).Name}}' first)
    eventually "$volume" sh -c "docker volume ls -q --filter dangling=false | grep -x $volume"
    docker inspect first | python3 -c '
import json, sys
old = json.load(sys.stdin)[0]
print(json.dumps({**old["Config"], "HostConfig": old["HostConfig"]}))' | api -d @- 'docker/containers/create?name=second'
    docker start second
    docker rm -f first second
    docker volume rm "$volume"
}

# The list lacks the anonymous volume on node2 if that engine answers late.
remove_volumes() { docker volume ls -q | xargs -r docker volume rm >/dev/null && docker -H "$ENGINE2" volume ls -q; }

remove_all() {
    docker system prune -f
    eventually '' remove_volumes
    prints '' leftovers
}

as_administrator() {
    exits 1 'plugin "nothing" not found' docker network create --driver nothing wrong
    exits 1 'only one instance' docker network create --driver host wrong
    exits 0 'new, empty directory on agent' docker run --rm -v /tmp/$$-new:/data "$IMAGE" touch /data/x
    rm -rf /tmp/$$-new
    exits 125 'does not exist.*--copy-files' docker run --rm -v /no/such/parent:/data "$IMAGE" true
    prints '' leftovers
}

"$@"
