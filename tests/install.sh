#!/usr/bin/env bash
# Installs the missing packages for `tests/run.sh --all`, as root on Debian 12 or 13. Otherwise it only lists them.
# With --release, it adds those that the other checks of packaging/release.sh need.
# Of the new servers, only the Docker engine is started and enabled, because the tests start their own.
# The tests with the current Docker Compose and buildx also need micromamba, which this script does not install.
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin

# Each package has a file that shows that it is installed. `tests/fresh-debian.sh packages` checks this list.
packages=(
    "bind9-dnsutils:/usr/bin/dig"
    "busybox-static:/usr/share/doc/busybox-static"
    "ca-certificates:/etc/ssl/certs/ca-certificates.crt"
    "chromium:/usr/bin/chromium"
    "chromium-driver:/usr/bin/chromedriver"
    "curl:/usr/bin/curl"
    "docker-cli:/usr/bin/docker"
    "docker-compose:/usr/bin/docker-compose"
    "docker-registry:/usr/bin/docker-registry"
    "docker.io:/usr/sbin/dockerd"
    "e2fsprogs:/sbin/mkfs.ext4"
    "faketime:/usr/bin/faketime"
    "gcc:/usr/bin/gcc"
    "git:/usr/bin/git"
    "golang-github-golang-protobuf-1-5-dev:/usr/share/doc/golang-github-golang-protobuf-1-5-dev"
    "golang-go:/usr/bin/go"
    "golang-google-genproto-dev:/usr/share/doc/golang-google-genproto-dev"
    "golang-google-grpc-dev:/usr/share/doc/golang-google-grpc-dev"
    "golang-google-protobuf-dev:/usr/share/doc/golang-google-protobuf-dev"
    "haproxy:/usr/sbin/haproxy"
    "iproute2:/bin/ss"
    "iptables:/usr/sbin/iptables"
    "libc6-dev:/usr/include/stdio.h"
    "liblogback-java:/usr/share/java/logback-classic.jar"
    "libmpich-dev:/usr/share/doc/libmpich-dev"
    "libopenmpi-dev:/usr/share/doc/libopenmpi-dev"
    "libpmi2-0-dev:/usr/include/slurm/pmi2.h"
    "mmdebstrap:/usr/bin/mmdebstrap"
    "mount:/bin/mount"
    "mpich:/usr/bin/mpirun.mpich"
    "nftables:/usr/sbin/nft"
    "nginx-light:/usr/sbin/nginx"
    "openmpi-bin:/usr/bin/mpirun.openmpi"
    "openssl:/usr/bin/openssl"
    "pebble:/usr/bin/pebble"
    "pgbouncer:/usr/sbin/pgbouncer"
    "postgresql:/usr/bin/pg_ctlcluster"
    "procps:/usr/bin/pgrep"
    "prometheus:/usr/bin/promtool"
    "protobuf-compiler:/usr/bin/protoc"
    "protoc-gen-go:/usr/bin/protoc-gen-go"
    "protoc-gen-go-grpc:/usr/bin/protoc-gen-go-grpc"
    "pypy3:/usr/bin/pypy3"
    "python3:/usr/bin/python3"
    "python3-venv:/usr/share/doc/python3-venv"
    "strace:/usr/bin/strace"
    "systemd-container:/usr/bin/systemd-nspawn"
    "util-linux:/usr/bin/nsenter"
    "zookeeper:/usr/share/java/zookeeper.jar"
)
[ "${1:-}" != --release ] || packages+=(
    "cpio:/bin/cpio"
    "debootstrap:/usr/sbin/debootstrap"
    "qemu-system-arm:/usr/bin/qemu-system-aarch64"
    "qemu-system-x86:/usr/bin/qemu-system-x86_64"
)
policy=/usr/sbin/policy-rc.d

say() {
    echo "tests/install.sh: $1" >&2
}

# Packages ask this program before they start or restart a server. The machine's own policy decides about Docker.
forbid_starts() {
    # A run that was killed has left its policy in place.
    if grep -qs before-proffer $policy; then return; fi
    [ ! -e $policy ] || mv $policy $policy.before-proffer
    install /dev/stdin $policy <<'END'
#!/bin/sh
case " $* " in
*" docker"[.\ ]* | *" containerd"[.\ ]*) [ ! -x "$0.before-proffer" ] || exec "$0.before-proffer" "$@" ;;
*) exit 101 ;;
esac
END
}

# Prints the links that start servers at boot, with and without systemd.
boot_links() {
    printf '%s\n' /etc/systemd/system/{multi-user,sockets}.target.wants/*.{service,socket} /etc/rc2.d/S* |
        sed -E '/\*/d; s|/S[0-9]+|/|' | sort
}

finish() {
    local link
    rm $policy
    [ ! -e $policy.before-proffer ] || mv $policy.before-proffer $policy
    for link in $(boot_links | comm -13 <(echo "$links_before") -); do
        case $link in
        */docker | */docker.* | */containerd.*) ;;
        /etc/rc2.d/*) update-rc.d "${link##*/}" disable ;;
        *) rm -f "$link" ;;
        esac
    done
    [ ! -d /run/systemd/system ] || systemctl daemon-reload
}

# shellcheck disable=SC1091
system=$(. /etc/os-release && echo "${ID:-} ${VERSION_ID:-}") || system=unknown
missing=()
for entry in "${packages[@]}"; do
    package=${entry%%:*}
    # Docker may come from other packages, which Debian's would replace.
    if [[ $package = docker.io || $package = docker-cli ]] && command -v docker >/dev/null; then continue; fi
    # Debian 12 has the client in docker.io.
    [[ $package != docker-cli || $system != "debian 12" ]] || continue
    [ -e "${entry#*:}" ] || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0

if [[ $EUID != 0 || $system != "debian 1"[23] ]]; then
    say "these Debian packages are missing: ${missing[*]}"
    say "the tests that need them will be skipped. To install them, run this script as root on Debian 12 or 13"
    exit 0
fi

say "installing ${missing[*]}"
apt-get update -qq
links_before=$(boot_links)
forbid_starts
trap finish EXIT
# needrestart would restart the machine's own servers. Without --force-unsafe-io, dpkg syncs every file.
DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install -y -qq --no-install-recommends --no-upgrade \
    -o Dpkg::Options::=--force-unsafe-io "${missing[@]}" >/dev/null
