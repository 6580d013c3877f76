#!/usr/bin/env bash
# The one test command: installs what is missing (as root; else says what to install), checks the form, runs every test.
#
#   tests/run.sh                 everything
#   tests/run.sh PART [FILTER]   one crate, by name or directory, and the crates that depend on it; no whole clusters
#   tests/run.sh FILTER          the form, and the tests whose names contain FILTER
set -euo pipefail
# Tasks of other Unix users run the programs that are built here.
umask 022
cd "$(dirname "$0")/.."

# Prints the name of the workspace's crate that has this name or directory, if there is one.
crate_of() {
    cargo tree --workspace --depth 0 --prefix none |
        awk -v name="$1" -v directory="($PWD/${1%/})" '$1 == name || substr($0, index($0, "(")) == directory { print $1 }'
}

part=$(crate_of "${1:-.}")

# Debian packages whose programs or files the tests use, each with what it is recognised by.
needed=(
    "busybox-static:/bin/busybox"
    "docker.io:/usr/bin/docker"
    "docker-registry:/usr/bin/docker-registry"
    "procps:/usr/bin/pgrep"
    "openssl:/usr/bin/openssl"
    "zookeeper:/usr/share/java/zookeeper.jar"
    "faketime:/usr/bin/faketime"
    "haproxy:/usr/sbin/haproxy"
    "mpich:/usr/bin/mpirun.mpich"
    "openmpi-bin:/usr/bin/mpirun.openmpi"
    "libmpich-dev:/usr/share/doc/libmpich-dev"
    "libopenmpi-dev:/usr/share/doc/libopenmpi-dev"
    "libpmi2-0-dev:/usr/include/slurm/pmi2.h"
    "python3-venv:/usr/share/doc/python3-venv"
    "bind9-dnsutils:/usr/bin/dig"
    "postgresql:/usr/lib/postgresql"
    "prometheus:/usr/bin/prometheus"
    "chromium:/usr/bin/chromium"
    "chromium-driver:/usr/bin/chromedriver"
    "promtool:/usr/bin/promtool"
    "iproute2:/usr/bin/ss"
    "util-linux:/usr/bin/nsenter"
    "curl:/usr/bin/curl"
)

missing=()
for entry in "${needed[@]}"; do
    package=${entry%%:*} file=${entry#*:}
    [ -e "$file" ] || command -v "$(basename "$file")" >/dev/null 2>&1 || missing+=("$package")
done
if [ ${#missing[@]} -gt 0 ]; then
    if [ "$(id -u)" -ne 0 ]; then
        echo "tests/run.sh: not root; install these first: ${missing[*]}" >&2
        exit 2
    fi
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
fi

# Tests with containers need an engine that answers; without one they say so and are left out.
if ! docker version >/dev/null 2>&1; then
    echo "tests/run.sh: no Docker engine answers; tests with containers are left out" >&2
    export PROFFER_TEST_NO_DOCKER=1
fi

# Tests of HAProxy run with the installed version and with later ones.
if ! PROFFER_TEST_HAPROXIES=$(tests/haproxies.sh); then
    echo "tests/run.sh: later versions of HAProxy could not be downloaded; only the installed one is tested" >&2
fi
export PROFFER_TEST_HAPROXIES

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
# Tasks of secured clusters run these programs as other Unix users, to whom this directory may be closed.
programs=$(mktemp -d)
trap 'rm -rf "$programs"' EXIT
chmod 755 "$programs"
while read -r program; do
    ln "$program" "$programs" 2>/dev/null || cp "$program" "$programs"
done <<<"$built"
export PROFFER_TEST_BINARY=$programs/proffer

if [ -n "$part" ]; then
    shift
    # Tests with whole clusters and simulations depend on nearly every crate, and take most of the time.
    slow='package(=e2e) | package(=sim) | package(=growth) | binary_id(=proffer::cluster)'
    cargo nextest run --workspace "${features[@]}" --no-fail-fast -E "package(=$part) | (rdeps(=$part) - ($slow))" "$@"
    exit
fi

if command -v cargo-nextest >/dev/null 2>&1; then
    cargo nextest run --workspace "${features[@]}" --no-fail-fast "$@"
else
    cargo test --workspace "${features[@]}" --no-fail-fast "$@"
fi
cargo test --workspace "${features[@]}" --doc --quiet
