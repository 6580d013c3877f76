# Steps with the project in shop/. COMPOSE is the command: "docker-compose" or "docker compose".
source "$(dirname "$0")/checks.sh"

export COMPOSE_FILE=$(dirname "$0")/shop/docker-compose.yml GREETING=hello
# conda-forge's buildx does not know its own version, so Compose refuses it. `bake` makes the call that Compose would make.
export DOCKER_BUILDKIT=0

describe() { docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}} {{.Image}}' $($COMPOSE ps -q) | sort; }

up() {
    $COMPOSE up -d
    eventually hello fetch 8000 /
    prints start fetch 8000 /starts
    exits 0 '^(node1 node1 node1|node2 node2 node2)$' agents_of $($COMPOSE ps -q)
    prints start $COMPOSE exec -T web wget -q -O - http://db:5432/starts
    exits 0 'db[-_]1 +\| db is up' $COMPOSE logs --no-color
    exits 0 ':8000' $COMPOSE port web 80
}

up_again() {
    local before
    before=$(describe)
    $COMPOSE up -d
    prints "$before" describe

    # A changed setting replaces only its own service.
    before=$(describe | grep -v web)
    GREETING=changed $COMPOSE up -d
    eventually changed fetch 8000 /
    prints "$before" grep -v web <(describe)
}

scale_and_run() {
    export GREETING=changed
    $COMPOSE up -d --scale worker=3
    prints 3 count $COMPOSE ps -q worker
    $COMPOSE up -d --scale worker=1
    prints 1 count $COMPOSE ps -q worker
    prints start $COMPOSE run --rm -T worker wget -q -O - http://db:5432/starts
    exits 6 '' $COMPOSE run --rm -T worker sh -c 'exit 6'
    eventually 3 count docker ps --all --quiet
}

# The volume outlives `down`, so the next `up` has to go to its agent.
interrupt() {
    $COMPOSE down
    prints '' names --all
    # Without job control, a command in the background ignores SIGINT.
    set -m
    $COMPOSE up --no-color >attached 2>&1 &
    set +m
    eventually 1 grep -c 'web is up' attached
    eventually $'start\nstart' fetch 8000 /starts
    kill -INT $!
    wait $! || true
    prints '' names
    prints 3 count docker ps --all --quiet --filter exited=0
}

prune_networks() {
    docker network prune --force >/dev/null
    docker network ls --quiet --filter name=shop
}

# The current Compose warns on standard error that the file has a `version`.
fetch_starts_from_web() {
    $COMPOSE exec -T web wget -q -O - http://db:5432/starts 2>/dev/null
}

# The containers are stopped, so their network counts as unused.
up_after_prune() {
    eventually '' prune_networks
    $COMPOSE up -d
    eventually $'start\nstart\nstart' fetch_starts_from_web
}

bake() {
    cp -r "$(dirname "$COMPOSE_FILE")" .
    (cd shop && DOCKER_BUILDKIT=1 docker buildx bake --file docker-compose.yml --set web.tags=baked web)
    prints /serve.sh docker run --rm -e constraint:node==node2 baked ls /serve.sh

    # Compose builds through buildx, and runs the result.
    export DOCKER_BUILDKIT=1 GREETING=built COMPOSE_FILE=$PWD/shop/docker-compose.yml
    echo "RUN --mount=type=cache,target=/cache echo buildkit >/builder" >>shop/Dockerfile
    docker compose -p kit up -d --build web
    prints buildkit docker compose -p kit exec -T web cat /builder
    docker compose -p kit down -v -t 0
}

down() {
    $COMPOSE down --volumes
    prints '' names --all
    prints '' docker volume ls --quiet
    prints '' docker network ls --quiet --filter name=shop
    prints '' leftovers
}

"$@"
