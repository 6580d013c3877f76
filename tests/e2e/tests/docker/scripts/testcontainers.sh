# Steps with Testcontainers for Python. PYTHON is an interpreter that has the package.
source "$(dirname "$0")/checks.sh"

here=$(dirname "$0")

without_ryuk() {
    TESTCONTAINERS_RYUK_DISABLED=true "$PYTHON" "$here/suite.py" use
    prints '' leftovers
}

# Ryuk's own image is only in a registry. This one does the same with the docker CLI: it takes a filter on port 8080, and
# removes what matches after the connection has ended.
build_reaper() {
    local docker
    docker=$(command -v docker)
    mkdir -p reaper/root/bin
    cp --dereference "$docker" reaper/root/bin/docker
    { ldd "$docker" 2>/dev/null || true; } | { grep -o '/[^ ]*' || true; } | xargs -r cp -L --parents -t reaper/root
    cat >reaper/root/reap.sh <<'END'
until read -r filter </filter; do nc -l -p 8080 <>/input >/filter; done
filter=$(echo "$filter" | tr -d '\r')
docker rm --force $(docker ps --all --quiet --filter "$filter" | grep -v "$(hostname)")
docker network prune --force --filter "$filter"
END
    printf 'FROM %s\nCOPY root /\nRUN mkfifo /input && touch /filter\nCMD ["sh", "/reap.sh"]\n' "$IMAGE" >reaper/Dockerfile
    DOCKER_BUILDKIT=0 docker build --quiet --tag reaper reaper
}

with_ryuk() {
    RYUK_CONTAINER_IMAGE=reaper "$PYTHON" "$here/suite.py" crash
    eventually '' leftovers
}

"$@"
