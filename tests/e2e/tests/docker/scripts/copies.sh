# The same seeded Compose commands and edits, on a plain engine and on the front. Both print what the container has.
source "$(dirname "$0")/checks.sh"

steps=(edit add add delete insert insert recreate prune fetch move other_laptop backup live_edit reset checkout)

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
live_edit() { echo "live version $1" >site/page && rm -rf site/new; }
add() { mkdir -p site/new && echo "added $1" >"site/new/$1" && restart; }
delete() { rm -rf site/new && restart; }
insert() { docker compose exec -T db sh -c "echo row $1 >>/data/rows"; }
recreate() { up --force-recreate; }
backup() { prints "$(docker compose exec -T db cat /data/rows)" or_fetched docker run --rm -v "$PWD/data:/data:ro" "$IMAGE" cat /data/rows; }
or_fetched() { "$@" 2>/dev/null || { rm data/rows && "$@"; }; }
move() { mv "$PWD" "../moved-$1" && cd "../moved-$1" && up; }

# A plain engine's container would keep the removed folder, so the project stops first.
reset() {
    docker compose down --volumes
    rm -rf data
    up
    insert "$1"
}

# The next job of a CI runner has the same project, without the files that the last one has left.
checkout() {
    docker compose down
    local earlier=$PWD
    mkdir -p "../checkout-$1/site" && cp compose.yaml "../checkout-$1" && cp site/.gitignore "../checkout-$1/site"
    cd "../checkout-$1"
    rm -rf "$earlier"
    up
    insert "$1"
}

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
    prints outer eval 'docker cp app:/settings/size - | tar -xO'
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

    # No prune removes what containers have written.
    docker run --rm -v "$PWD:/work:ro" "$IMAGE" true
    docker rm -f app
    docker volume prune -f --filter all=true 2>/dev/null || docker volume prune -f
    prints 0 count copies_of "$PWD"
    prints inner docker run --rm -v "$PWD/settings:/settings" "$IMAGE" cat /settings/colour

    # On a conflict, exec warns and runs. The message has the command that lets the user's version win.
    docker run -d --name app --stop-signal KILL -v "$PWD/settings:/settings" "$IMAGE" sleep 600
    echo mine >settings/colour
    prints inner docker exec app cat /settings/colour 2>warning
    eval "$(sed -n 's/.*To discard it for yours: `\(.*\)`/\1/p' warning)"
    prints mine docker exec app cat /settings/colour
    docker rm -f app
}

copies_of() { docker volume ls -q --filter "label=proffer.copy-of=$1"; }

caches() {
    enter_laptop
    local folder
    for folder in read edited written deleted; do
        mkdir $folder && echo 12345 >$folder/file
        docker run --rm -v "$PWD/$folder:/src" "$IMAGE" cat /src/file
    done
    echo second >edited/file
    docker run --rm -v "$PWD/edited:/src" "$IMAGE" cat /src/file
    docker run --rm -v "$PWD/written:/src" "$IMAGE" touch /src/result
    docker run --rm -v "$PWD/deleted:/src" "$IMAGE" rm /src/file
    echo later >deleted/other
    docker run --rm -v "$PWD/deleted:/src" "$IMAGE" true
    exits 0 "$(copies_of "$PWD/read") +0 +6B" docker system df -v
    exits 0 'reclaimed space: 13B' docker volume prune -f
    prints '0 0 1 1' echo $(for folder in read edited written deleted; do count copies_of "$PWD/$folder"; done)
}

removed_folders() {
    enter_laptop
    mkdir built data && echo first >built/page
    local options=(--stop-signal KILL -v "$PWD/built:/built" -v "$PWD/data:/data") earlier
    docker run -d --name site "${options[@]}" "$IMAGE" sleep 600
    docker exec site touch /data/row
    earlier=$(copies_of "$PWD/data")

    rm -r built && mkdir built && echo second >built/page
    docker restart site
    prints second docker exec site cat /built/page

    rm -r data && mkdir data
    exits 1 'data was removed or replaced' docker restart site
    prints row docker exec site ls /data 2>warning
    eval "$(sed -n 's/.*into a new folder: `\(.*\)`/\1/p' warning)"
    prints data.earlier/row find data data.earlier -type f
    docker rm -f site
    exits 0 "data is a new folder.* $earlier" docker run --rm "${options[@]}" "$IMAGE" busybox test ! -e /data/row
    prints row docker run --rm -v "$earlier:/old" "$IMAGE" ls /old
}

outdated_copies_are_reported() {
    enter_laptop
    mkdir code && echo first >code/main && echo first >single
    proffer docker connect --socket "$PWD/socket" >/dev/null 2>messages &
    trap "kill $!; rm -rf $directory" EXIT
    eventually socket sh -c 'test -S socket && echo socket'
    export DOCKER_HOST=unix://$PWD/socket
    docker run -d --name one --stop-signal KILL -v "$PWD/code:/code" -v "$PWD/single:/single" "$IMAGE" sleep 600
    echo second >code/main
    docker ps
    eventually 1 grep -c "one runs with an outdated copy of $PWD/code;" messages

    # The file arrives with another container's start, but the running one has mounted the old version.
    echo second >single
    prints second docker run --rm -v "$PWD/single:/single" "$IMAGE" cat /single
    docker start one
    exits 0 'outdated copy of .*/single; restart' docker exec one true
    docker restart one
    exits 0 '^second$' docker exec one cat /single
    mv code moved
    exits 0 'code has moved or gone' docker exec one true
    docker rm -f one
}

# A container has changed one of the deleted files, so all of them stay.
kept_files_are_named_each_time() {
    enter_laptop
    mkdir code && touch code/helper code/lock code/main
    docker run -d --name tests --stop-signal KILL -v "$PWD/code:/code" "$IMAGE" sleep 600
    docker exec tests sh -c 'echo 2 >>/code/lock'
    rm code/helper code/lock
    exits 0 'keeps files that you have deleted' docker exec tests true
    exits 0 'keeps files that you have deleted' docker exec tests true
    docker rm -f tests
}

remade_subfolder() {
    enter_laptop
    mkdir -p project/build
    docker run -d --name builder --stop-signal KILL -v "$PWD/project:/project" "$IMAGE" sleep 600
    rmdir project/build && mkdir project/build
    exits 0 '^$' docker exec builder touch /project/build/result
    rmdir project/build && mkdir project/build
    exits 0 'you have removed .*/project/build and made it again' docker exec builder true
    docker rm -f builder
}

earlier_results_are_named() {
    enter_laptop
    mkdir out
    in_out() { docker run --rm -v "$PWD/out:/out" "$IMAGE" "$@"; }
    in_out true
    exits 0 'stay on the agent$' in_out touch /out/cache
    exits 0 'the copy of .*/out keeps any files that earlier containers wrote' in_out true
}

# A job deploys a project that mounts its own folder, and then removes its checkout.
removed_checkout() {
    enter_laptop
    mkdir shop && echo page >shop/page
    local label=com.docker.compose.project
    docker run -d --name shop --stop-signal KILL -l $label=shop -l "$label.working_dir=$PWD/shop" -v "$PWD/shop:/app" \
        "$IMAGE" sleep 600
    docker exec shop touch /app/row
    rm -r shop
    docker restart shop
    prints 'page row' sorted docker exec shop ls /app
    docker rm -f shop
}

# The client of `docker run --rm` waits for the removal, also after a refused start.
refused_start() {
    enter_laptop
    mkdir data
    docker run --rm -v "$PWD/data:/data" "$IMAGE" touch /data/row
    docker create --rm --name once -v "$PWD/data:/data" "$IMAGE" true
    rmdir data && mkdir data
    exits 1 'data was removed or replaced' docker start once
    prints 0 count docker ps --all --quiet --filter name=once
}

"$@"
