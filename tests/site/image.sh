#!/usr/bin/env bash
# Builds the files that all test machines start from, unless they are cached, and prints their directory. Needs root.
#
#   image.sh          builds the image
#   image.sh --path   only prints its directory. The image is ready if that has the file `complete`
#
# system/ is a Debian 12 without Proffer. workstation/ adds Python's packages for the laptop and the login node only,
# so that a task cannot depend on them by accident.
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")")
requirements=$here/../../frameworks/python/requirements
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/site
image=$cache/$(cat "$0" "$requirements"/{newest,tests}.txt <(type -t micromamba) | sha256sum | cut -c 1-12)
system=$image/system

packages=(
    systemd systemd-sysv dbus ca-certificates iproute2 iptables procps curl openssl bind9-dnsutils busybox-static
    zookeeper haproxy docker.io postgresql redis-server python3 python3-venv
    gcc libc6-dev openmpi-bin libopenmpi-dev
    dnsmasq-base docker-registry
)
python_packages=(cloudpickle flit_core grpcio pathspec protobuf uv cryptography distributed pandas pyarrow scikit-learn)

install_debian() {
    local mirror
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    # shellcheck disable=SC2016
    unshare --mount mmdebstrap --quiet --variant=minbase --include="${packages[*]}" --dpkgopt=force-unsafe-io \
        --essential-hook='echo create_main_cluster = false | install -D -m 644 /dev/stdin "$1/etc/postgresql-common/createcluster.d/none.conf"' \
        bookworm "$system" ${mirror:+"$mirror"}
    # Docker starts on demand, because most machines never use it.
    chroot "$system" systemctl --quiet disable haproxy postgresql redis-server docker-registry docker.service containerd
    rm -f "$system"/etc/systemd/system/{timers.target.wants/*.timer,*/ssh*} "$system/var/lib/dbus/machine-id"
    : >"$system/etc/machine-id"
}

# The machines reach no package index, so pip takes these wheels instead.
install_python() {
    local environment=/opt/python
    /usr/bin/python3 -m venv "$image/pip"
    "$image/pip/bin/pip" download --quiet --only-binary :all: --dest "$system/srv/wheels" \
        --constraint <(grep -h == "$requirements"/{newest,tests}.txt) "${python_packages[@]}"
    rm -r "$image/pip"
    printf '[global]\nno-index = true\nfind-links = /srv/wheels\n' >"$system/etc/pip.conf"
    env -i /usr/sbin/chroot "$system" sh -ec "/usr/bin/python3 -m venv $environment
        $environment/bin/pip install --quiet --no-compile ${python_packages[*]}
        $environment/bin/python -m compileall -q -x /tests/ $environment/lib"
    mkdir -p "$image/workstation/opt"
    mv "$system$environment" "$image/workstation/opt"
}

# Debian 12 has neither Open MPI 5 nor the current Compose, and its MPICH sometimes hangs in MPI_Finalize over TCP.
# Without micromamba, their tests are skipped.
install_from_conda() {
    command -v micromamba >/dev/null || return 0
    micromamba create --yes --quiet --channel conda-forge --prefix "$system/opt/conda" --relocate-prefix /opt/conda \
        openmpi=5 docker-compose=5.5.1
    micromamba create --yes --quiet --channel conda-forge --prefix "$system/opt/mpich" --relocate-prefix /opt/mpich 'mpich>=4.3'
    mkdir -p "$system/usr/local/lib/docker/cli-plugins"
    ln -s /opt/conda/bin/docker-compose "$system/usr/local/lib/docker/cli-plugins/"
}

# add_blob REPOSITORY TYPE: stores the input in the registry, and prints its descriptor.
add_blob() {
    local store=$system/var/lib/docker-registry/docker/registry/v2 digest link
    digest=$(tee "$image/blob" | sha256sum | cut -c 1-64)
    install -D -m 644 "$image/blob" "$store/blobs/sha256/${digest:0:2}/$digest/data"
    for link in {_layers,_manifests/revisions}/sha256/"$digest" _manifests/tags/latest/current; do
        printf %s "sha256:$digest" | install -D -m 644 /dev/stdin "$store/repositories/library/$1/$link/link"
    done
    echo "{\"mediaType\":\"application/vnd.docker.$2\",\"size\":$(stat -c %s "$image/blob"),\"digest\":\"sha256:$digest\"}"
}

# add_docker_image NAME COMMAND [FILE...]: puts an image with busybox and these files into the site's registry.
add_docker_image() {
    local root=$image/container manifest=distribution.manifest.v2+json layer config name
    install -d -m 1777 "$root/tmp"
    chroot "$system" tar -ch -C / bin/busybox etc/passwd etc/group "${@:3}" | tar -x -C "$root"
    for name in $("$root/bin/busybox" --list | grep -vx busybox); do ln -s busybox "$root/bin/$name"; done
    tar -cf "$root.tar" -C "$root" .
    layer=$(gzip <"$root.tar" | add_blob "$1" image.rootfs.diff.tar.gzip)
    config=$(add_blob "$1" container.image.v1+json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Cmd": $2, "WorkingDir": "/tmp"},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"$root.tar" | cut -c 1-64)"]}}
END
    )
    # The last blob gets the tag.
    add_blob "$1" $manifest >/dev/null <<END
{"schemaVersion": 2, "mediaType": "application/vnd.docker.$manifest", "config": $config, "layers": [$layer]}
END
    rm -r "$root" "$root.tar" "$image/blob"
}

add_docker_images() {
    local libraries
    mapfile -t libraries < <(chroot "$system" ldd /usr/bin/redis-server | grep -oP '\s/\K\S+')
    add_docker_image busybox '["sh"]'
    add_docker_image redis '["redis-server", "--protected-mode", "no"]' usr/bin/redis-server "${libraries[@]}"
}

build() {
    [ "$EUID" = 0 ] || { echo "tests/site/image.sh: run this as root" && return 1; }
    mkdir -p "$cache"
    # Several checkouts may be tested at the same time.
    exec 9>"$cache/lock"
    flock 9
    [ ! -e "$image/complete" ] || { touch "$image" && return; }
    # Each image takes gigabytes, so those go that no checkout has used for a day.
    find "$cache" -mindepth 1 -maxdepth 1 -type d -mtime +0 -exec rm -rf --one-file-system {} +
    echo "tests/site/image.sh: building the image of the test machines in $image"
    rm -rf --one-file-system "$image"
    mkdir "$image"
    install_debian
    install_python
    install_from_conda
    add_docker_images
    touch "$image/complete"
}

[ "${1:-}" = --path ] || build >&2
echo "$image"
