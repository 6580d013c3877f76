#!/usr/bin/env bash
# Downloads a later Docker engine than Debian 12 has, and Podman, from Debian's newest release. Prints their directory.
# Nothing is installed: the packages are unpacked into a cache directory, which the tests mount over /usr for an engine.
set -euo pipefail
umask 022
source "$(dirname "$0")/later-debian.sh"

# The engine's major version, and the Debian release that has it. If Debian moves on, this script reports it and uses
# the new version.
major=28 release=forky
# The engine runs containerd and runc, and all three may need the libraries of their release. Compose builds with buildx.
packages=(docker.io docker-buildx containerd runc libc6 libseccomp2)
# Podman comes without its optional init program, so its tests also cover an engine that has none.
packages+=(podman conmon netavark libassuan9 libglib2.0-0t64 libgpg-error0 libgpgme45 libpcre2-8-0 libsqlite3-0 libsubid6)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/docker-engine
mkdir -p "$cache"
# Several checkouts may be tested at the same time.
exec 9>"$cache/lock"
flock 9

unpack() {
    local package version
    rm -rf "$cache"/{complete,root,apt}
    enter_release $release "$cache/apt"
    fetch download "${packages[@]}"
    for package in *.deb; do
        dpkg-deb --extract "$package" "$cache/root"
    done
    version=$(dpkg-deb --field docker.io_*.deb Version)
    [[ $version = "$major".* ]] || echo "tests/docker-engine.sh: Debian $release now has Docker $version; update the pin"
    cd "$cache"
    rm -r apt
    echo "$release $major ${packages[*]}" >complete
}

grep -qsx "$release $major ${packages[*]}" "$cache/complete" || unpack >&2
echo "$cache/root/usr"
