#!/usr/bin/env bash
# Downloads a later Docker engine than Debian 12 has, from Debian's newest release, and prints its directory.
# Nothing is installed: the packages are unpacked into a cache directory, which the tests mount over /usr for that engine.
set -euo pipefail
umask 022

# The engine's major version, and the Debian release that has it. If Debian moves on, this script reports it and uses
# the new version.
major=28 release=forky
# The engine runs the last two, and all three may need the libraries of their release.
packages=(docker.io containerd runc libc6 libseccomp2)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/docker-engine
mkdir -p "$cache"
# Several checkouts may be tested at the same time.
exec 9>"$cache/lock"
flock 9

# apt-get with package lists of its own, so that the machine's stay as they are.
fetch() {
    apt-get -qq -o "Dir::State=$PWD" -o "Dir::State::status=$PWD/status" -o "Dir::Cache=$PWD" \
        -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o "APT::Sandbox::User=$(id -un)" -o Acquire::Languages=none -o Acquire::Retries=3 \
        -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false \
        -o Acquire::IndexTargets::deb::Contents-deb::DefaultEnabled=false "$@"
}

unpack() {
    local mirror package version
    # The mirror that the machine uses itself.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    [ -n "$mirror" ] || { echo "tests/docker-engine.sh: run apt-get update first; it tells where packages are" && return 1; }
    rm -rf "$cache"/{complete,root,apt}
    mkdir -p "$cache"/apt/{lists,archives}/partial
    cd "$cache/apt"
    : >status
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" >sources.list
    fetch update
    fetch download "${packages[@]}"
    for package in *.deb; do
        dpkg-deb --extract "$package" "$cache/root"
    done
    version=$(dpkg-deb --field docker.io_*.deb Version)
    [[ $version = "$major".* ]] || echo "tests/docker-engine.sh: Debian $release now has Docker $version; update the pin"
    cd "$cache"
    rm -r apt
    echo "$release $major" >complete
}

grep -qsx "$release $major" "$cache/complete" || unpack >&2
echo "$cache/root/usr"
