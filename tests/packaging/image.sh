#!/usr/bin/env bash
# Runs a master and marathon-lite from the container image, without a network: image.sh DIRECTORY
set -euo pipefail
source "$(dirname "$0")/checks.sh"
dist=${1:?give the directory that packaging/build.sh has built}
if ! docker version >/dev/null 2>&1; then
    echo "tests/packaging/image.sh: skipping the container image, because no Docker engine answers" >&2
    [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ] || exit 1
    exit 0
fi

image=proffer:$(dpkg-deb --field "$dist"/*.deb Version)
previous=$(docker images --quiet "$image")
name=proffer-image-test-$$

clean_up() {
    [ $? = 0 ] || docker logs --tail 20 "$name" || true
    docker rm --force "$name-marathon" "$name" >/dev/null 2>&1 || true
    docker volume rm --force "$name" >/dev/null
    if [ "$(docker images --quiet "$image")" != "$previous" ]; then
        docker rmi "$image" >/dev/null
        [ -z "$previous" ] || docker tag "$previous" "$image"
    fi
}
trap clean_up EXIT

start() {
    local container=$1
    shift
    docker run --detach --name "$container" --read-only --cap-drop ALL --volume "$name:/var/lib/proffer" "$@" >/dev/null
}

docker load --quiet --input "$dist"/proffer-*-image.tar.gz >/dev/null
check "the image's user is not root" prints '^[1-9]' docker inspect --format '{{.Config.User}}' "$image"

start "$name" --network none "$image" master
check "the image has the licenses" sh -c "docker cp $name:/usr/share/doc/proffer - | tar -t | grep third-party"
await "the image runs a master" docker exec "$name" proffer role set research --weight 2

start "$name-marathon" --network "container:$name" "$image" marathon --master localhost:5050
await "the image runs a framework, which finds the master by name" prints marathon docker exec "$name" proffer frameworks

docker stop --time 60 "$name" >/dev/null
check "the master stops cleanly" prints '^0$' docker inspect --format '{{.State.ExitCode}}' "$name"
docker rm "$name" >/dev/null
start "$name" --network none "$image" master
await "a new container finds the data in the volume" prints research docker exec "$name" proffer roles
