#!/usr/bin/env bash
# Runs the tests. As root, it first installs the Debian packages that they need. Otherwise it lists the missing ones.
#
#   tests/run.sh                    formatting, clippy and all tests, with those of the Python package
#   tests/run.sh PART [FILTER]      one crate, by name or directory, and the crates that depend on it; no whole clusters
#   tests/run.sh frameworks/python  the Python package. Further arguments go to pytest
#   tests/run.sh FILTER             formatting, clippy and the Rust tests whose names contain FILTER
#   tests/run.sh --install [PART]   only installs the packages
set -euo pipefail
# Tasks of other Unix users run the programs that are built here.
umask 022
cd "$(dirname "$0")/.."

# Debian packages, each with a file that shows that it is installed. tests/fresh-debian.sh checks these lists.
basic=(
    "gcc:/usr/bin/gcc"
    "libc6-dev:/usr/include/stdio.h"
    "ca-certificates:/etc/ssl/certs/ca-certificates.crt"
    "mount:/bin/mount"
    "procps:/usr/bin/pgrep"
    "util-linux:/usr/bin/nsenter"
)
containers=(
    "busybox-static:/usr/share/doc/busybox-static"
    "docker.io:/usr/sbin/dockerd"
)
docker_front=(
    "docker-compose:/usr/bin/docker-compose"
    "iptables:/usr/sbin/iptables"
)
registry=(
    "docker-registry:/usr/bin/docker-registry"
)
traffic=(
    "haproxy:/usr/sbin/haproxy"
    "iproute2:/bin/ss"
    "openssl:/usr/bin/openssl"
)
database=(
    "openssl:/usr/bin/openssl"
    "pgbouncer:/usr/sbin/pgbouncer"
    "postgresql:/usr/lib/postgresql"
)
clusters=(
    "bind9-dnsutils:/usr/bin/dig"
    "curl:/usr/bin/curl"
    "faketime:/usr/bin/faketime"
    "iproute2:/bin/ss"
    "pebble:/usr/bin/pebble"
    "python3:/usr/bin/python3"
    "python3-venv:/usr/share/doc/python3-venv"
    "zookeeper:/usr/share/java/zookeeper.jar"
)
mpi=(
    "mpich:/usr/bin/mpirun.mpich"
    "openmpi-bin:/usr/bin/mpirun.openmpi"
    "libmpich-dev:/usr/share/doc/libmpich-dev"
    "libopenmpi-dev:/usr/share/doc/libopenmpi-dev"
    "libpmi2-0-dev:/usr/include/slurm/pmi2.h"
)
console=(
    "chromium:/usr/bin/chromium"
    "chromium-driver:/usr/bin/chromedriver"
    "nginx-light:/usr/sbin/nginx"
    "prometheus:/usr/bin/promtool"
)
counts=(
    "strace:/usr/bin/strace"
)
go=(
    "golang-github-golang-protobuf-1-5-dev:/usr/share/doc/golang-github-golang-protobuf-1-5-dev"
    "golang-go:/usr/bin/go"
    "golang-google-genproto-dev:/usr/share/doc/golang-google-genproto-dev"
    "golang-google-grpc-dev:/usr/share/doc/golang-google-grpc-dev"
    "golang-google-protobuf-dev:/usr/share/doc/golang-google-protobuf-dev"
    "protobuf-compiler:/usr/bin/protoc"
    "protoc-gen-go:/usr/bin/protoc-gen-go"
    "protoc-gen-go-grpc:/usr/bin/protoc-gen-go-grpc"
)
python=(
    "git:/usr/bin/git"
    "pypy3:/usr/bin/pypy3"
    "openssl:/usr/bin/openssl"
    "python3:/usr/bin/python3"
    "python3-venv:/usr/share/doc/python3-venv"
    "zookeeper:/usr/share/java/zookeeper.jar"
)

nextest_version=0.9.143

say() {
    echo "tests/run.sh: $1" >&2
}

# Prints the name of the workspace's crate that has this name or directory, if there is one.
crate_of() {
    cargo tree --workspace --depth 0 --prefix none |
        awk -v name="$1" -v directory="($PWD/${1%/})" '$1 == name || substr($0, index($0, "(")) == directory { print $1 }'
}

# Prints the crates that depend on this one. Those with whole clusters or simulations are left out, because they depend
# on nearly every crate and take most of the time.
dependents_of() {
    cargo tree --workspace --invert "$1" --prune e2e --prefix none | awk 'NF && $1 !~ /^(e2e|sim|growth)$/ { print $1 }' | sort -u
}

# Prints the entries for the tests of these crates.
packages_of() {
    local crate entries=("${basic[@]}")
    for crate in "$@"; do
        case $crate in
        agent-executor) entries+=("${containers[@]}" "${registry[@]}") ;;
        haproxy-gen | haproxy-gen-core) entries+=("${traffic[@]}") ;;
        history) entries+=("${database[@]}") ;;
        proffer::cluster) entries+=("${containers[@]}" "${traffic[@]}" "${clusters[@]}" "${mpi[@]}") ;;
        e2e) entries+=("${containers[@]}" "${docker_front[@]}" "${traffic[@]}" "${clusters[@]}" "${database[@]}" "${console[@]}" "${counts[@]}" "${go[@]}") ;;
        frameworks/python) entries+=("${containers[@]}" "${python[@]}") ;;
        esac
    done
    printf '%s\n' "${entries[@]}" | sort -u
}

install_missing() {
    local entry package missing=()
    for entry in "$@"; do
        package=${entry%%:*}
        # Docker may come from another package. Without root, its tests are skipped if it is missing.
        if [ "$package" = docker.io ] && { command -v docker >/dev/null || [ "$(id -u)" != 0 ]; }; then continue; fi
        [ -e "${entry#*:}" ] || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
        say "packages are missing. On Debian, run this as root: apt-get install --no-install-recommends ${missing[*]}"
        exit 2
    fi
    say "installing ${missing[*]}"
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
    # Tests start their own servers. Debian starts these too, and some of them listen on all addresses.
    for package in "${missing[@]}"; do
        case $package in docker-registry | haproxy | pgbouncer | postgresql | prometheus)
            [ ! -d /run/systemd/system ] || systemctl disable --now --quiet "$package" ;;
        esac
    done
}

# Unlike `cargo test`, cargo-nextest gives each test a process of its own.
find_nextest() {
    local tools
    tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/tools")
    PATH=$PATH:$tools/bin
    command -v cargo-nextest >/dev/null && return
    say "cargo-nextest is missing. Building it once, into $tools"
    cargo install cargo-nextest --version $nextest_version --locked --debug --config profile.dev.debug=false \
        --no-default-features --features default-no-update --root "$tools"
}

# Tests of HAProxy run with the installed version and with later ones.
find_haproxies() {
    export PROFFER_TEST_HAPROXIES
    PROFFER_TEST_HAPROXIES=$(tests/haproxies.sh) && return
    say "later versions of HAProxy could not be downloaded"
    [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ] || exit 1
    echo "the tests with later versions of HAProxy need a Debian mirror" >>"$PROFFER_TEST_SKIP_LIST"
}

finish() {
    if [ -s "$PROFFER_TEST_SKIP_LIST" ]; then
        say "$(wc -l <"$PROFFER_TEST_SKIP_LIST") of the tests that count as passed were SKIPPED:"
        sort "$PROFFER_TEST_SKIP_LIST" | sed 's/^/    /' >&2
    fi
    rm -rf "$programs"
}

if ! command -v cargo >/dev/null; then
    say "cargo is missing. Install Rust 1.95 or later, for example from https://rustup.rs"
    exit 2
fi

install_only=false
if [ "${1:-}" = --install ]; then
    install_only=true
    shift
fi

part=
[ $# = 0 ] || part=$(crate_of "$1")
if [[ ${1:-} =~ ^frameworks/python/?$ ]]; then
    shift
    part=frameworks/python
    crates=("$part")
elif [ -n "$part" ]; then
    shift
    mapfile -t crates < <(echo "$part" && dependents_of "$part")
    selection=$(printf 'package(=%s) | ' "${crates[@]}")
    selection=(-E "package(=$part) | ((${selection}none()) - binary_id(=proffer::cluster))")
    [ "$part" != proffer ] || crates+=(proffer::cluster)
else
    crates=(agent-executor haproxy-gen history proffer::cluster e2e frameworks/python)
    selection=()
fi
mapfile -t needed < <(packages_of "${crates[@]}")
install_missing "${needed[@]}"
if $install_only; then exit; fi
[ "$part" = frameworks/python ] || find_nextest

# Tasks of secured clusters run the built programs as other Unix users, to whom this directory may be closed.
programs=$(mktemp -d)
chmod 755 "$programs"
export PROFFER_TEST_BINARY=$programs/proffer PROFFER_TEST_SKIP_LIST=$programs/skipped
trap finish EXIT
# Tests read the files of ended tasks, which agents would remove at once on a nearly full disk.
export PROFFER_AGENT_GC_DISK_HEADROOM=0
[[ ${needed[*]} != *haproxy:* ]] || find_haproxies

# What tests break on purpose is compiled in; one set of features for all, so that everything is built once.
features=(--features proffer/sabotage)
if [ -z "$part" ]; then
    cargo fmt --all --check
    cargo clippy --workspace "${features[@]}",e2e/past-releases --all-targets --quiet -- -D warnings
fi
# Built once for all tests that run it; each of them is a process of its own.
# Without --tests, the libraries would get other features than in the tests, and everything would be compiled twice.
built=$(cargo build --workspace "${features[@]}" --bins --tests --message-format json-render-diagnostics |
    grep '"profile":{[^}]*"test":false' | grep -o '"executable":"[^"]*"' | cut -d '"' -f 4)
while read -r program; do
    ln "$program" "$programs" 2>/dev/null || cp "$program" "$programs"
done <<<"$built"

if [ "$part" = frameworks/python ]; then
    tests/python.sh ${1+newest "$@"}
    exit
fi
cargo nextest run --workspace "${features[@]}" --no-fail-fast "${selection[@]}" "$@"
[ -n "$part" ] || cargo test --workspace "${features[@]}" --doc --quiet
[ -n "$part" ] || [ $# -gt 0 ] || tests/python.sh
