# The same seeded Compose commands and edits, on a plain engine and on the front. Both print what the container has.
source "$(dirname "$0")/checks.sh"

steps=(edit add add delete insert insert recreate prune fetch move other_laptop backup)

create_project() {
    mkdir -p shop/site && cd shop
    echo .env >site/.gitignore
    echo ignored >site/.env
    cat >compose.yaml <<END
name: $1
services:
  db: {image: "$IMAGE", command: sleep 600, stop_signal: KILL, network_mode: none, volumes: [./data:/data, ./site:/site]}
END
    docker compose up -d
    insert 0
}

# What the user has fetched is older than the container's data. The message says what to do then.
or_follow_message() {
    local printed
    printed=$("$@" 2>&1) && return
    [[ $printed =~ 'has changed its copy of '.*'/data/rows. To keep' ]] || fail "$* printed '$printed'"
    rm data/rows
    "$@"
}

restart() { or_follow_message docker compose restart; }
up() { or_follow_message docker compose up -d "$@"; }

edit() { echo "version $1" >site/page && restart; }
add() { mkdir -p site/new && echo "added $1" >"site/new/$1" && restart; }
delete() { rm -rf site/new && restart; }
insert() { docker compose exec -T db sh -c "echo row $1 >>/data/rows"; }
recreate() { up --force-recreate; }
backup() { prints "$(docker compose exec -T db cat /data/rows)" or_fetched docker run --rm -v "$PWD/data:/data:ro" "$IMAGE" cat /data/rows; }
or_fetched() { "$@" 2>/dev/null || { rm data/rows && "$@"; }; }
move() { mv "$PWD" "../moved-$1" && cd "../moved-$1" && up; }

prune() {
    docker compose down --volumes
    [ -n "$is_plain" ] || docker system prune --force --volumes
    [ -n "$is_plain" ] || docker volume ls -q --filter dangling=true | xargs -r docker volume rm
    up
}

# With a plain engine, the folder has the data already.
fetch() {
    [ -n "$is_plain" ] || { mkdir -p data && docker compose cp db:/data/. data; }
    restart
    insert "$1"
    restart
}

# Another machine recreates the container from its own checkout, which has no data.
other_laptop() {
    [ -z "$is_plain" ] || return 0
    local other=$PWD/../laptop-$1
    mkdir "$other" && cp -r compose.yaml site "$other"
    echo "version of the other laptop" >"$other/site/.gitignore"
    XDG_CONFIG_HOME=$other/config proffer docker connect --socket "$other/socket" >/dev/null 2>&1 &
    eventually socket sh -c "test -S $other/socket && echo socket"
    (cd "$other" && DOCKER_HOST=unix://$other/socket docker compose up -d)
    kill $!
    prints 'version of the other laptop' docker compose exec -T db cat /site/.gitignore
    docker compose exec -T db busybox test -s /data/rows
    up
}

sequence() {
    local order=("${steps[@]}") number other step
    RANDOM=$1
    for number in "${!order[@]}"; do
        other=$((RANDOM % (number + 1))) step=${order[number]}
        order[number]=${order[other]} order[other]=$step
    done
    for number in "${!order[@]}"; do
        "${order[number]}" "$number" >&2
        echo "after ${order[number]}: $(docker compose exec -T db sh -c 'busybox find /data /site -type f | busybox sort | busybox xargs cat' | paste -sd '|')"
    done
    docker compose down >&2
}

on_engine() {
    export DOCKER_HOST=$ENGINE1
    is_plain=yes
    create_project plain >&2
    sequence "$1"
}

# Agents have their own /tmp, so they see none of these files.
enter_laptop() {
    directory=$(mktemp -d -p /tmp)
    trap 'rm -rf "$directory"' EXIT
    cd "$directory"
}

on_front() {
    is_plain=
    enter_laptop
    create_project shop >&2
    sequence "$1"
}

conflicts() {
    enter_laptop
    mkdir settings
    echo first >settings/colour && echo first >settings/size && echo first >single
    docker run -d --name app --stop-signal KILL -v "$PWD/settings:/settings" -v "$PWD/single:/single" "$IMAGE" sleep 600
    local before
    before=$(docker exec app busybox stat -c '%i %z' /settings/colour /single)
    docker restart app
    prints "$before" docker exec app busybox stat -c '%i %z' /settings/colour /single

    docker exec app sh -c 'echo inner >/settings/colour'
    echo outer >settings/colour && echo outer >settings/size && echo outer >single
    exits 1 'nothing was sent, because a container has changed its copy of .*/settings/colour\. ' docker restart app
    prints 'first inner' sorted docker exec app cat /settings/colour /settings/size
    rm settings/colour
    docker restart app
    prints 'inner outer outer' sorted docker exec app cat /settings/colour /settings/size /single

    docker exec app sh -c 'echo inner >/single'
    echo again >single
    echo again >settings/size
    exits 1 'changed its copy of .*/single\. ' docker restart app
    prints outer docker exec app cat /settings/size
    docker cp app:/single single
    docker restart app

    # A database whose log has the container's data is not replaced.
    echo first >settings/app.db
    docker restart app
    docker exec app sh -c 'echo rows >/settings/app.db-wal; mkdir /settings/made'
    echo second >settings/app.db
    exits 1 'changed its copy of .*/settings/app.db\. ' docker restart app
    rm settings/app.db

    # The mode of a folder follows the user's, even if a container has made that folder.
    mkdir -m 777 settings/made
    docker restart app
    prints first docker exec app cat /settings/app.db
    prints 777 docker exec app busybox stat -c %a /settings/made
    chmod 750 settings/made
    docker restart app
    prints 750 docker exec app busybox stat -c %a /settings/made
    exits 0 'their changes stay on the agent' docker run --rm -v "$PWD/settings:/settings" "$IMAGE" true

    # The remedy for a single file also holds for a new container.
    mv single moved
    prints inner docker run --rm -v "$PWD/single:/single" "$IMAGE" cat /single

    # Only a copy that no container could write to is pruned.
    docker run --rm -v "$PWD:/work:ro" "$IMAGE" true
    docker rm -f app
    docker volume prune -f --filter all=true 2>/dev/null || docker volume prune -f
    prints 0 count docker volume ls -q --filter "label=proffer.copy-of=$PWD"
    prints inner docker run --rm -v "$PWD/settings:/settings" "$IMAGE" cat /settings/colour
}

"$@"
