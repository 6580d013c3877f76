#!/usr/bin/env bash
# Downloads the oldest and the newest supported ZooKeeper, and one that is too old, from three releases of Debian.
# Nothing is installed: the packages are unpacked into a cache directory, and use the libraries of the installed ZooKeeper.
set -euo pipefail
umask 022
source "$(dirname "$0")/later-debian.sh"

# Each branch, and the Debian release that has it. If Debian moves on, this script reports it and uses the new version.
branches=(3.8:bookworm 3.9:forky 3.4:bullseye)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/zookeeper
mkdir -p "$cache"
# Several checkouts may be tested at the same time.
exec 9>"$cache/lock"
flock 9

unpack() {
    local branch=$1 release=$2 version
    rm -rf "$cache/apt"
    enter_release "$release" "$cache/apt"
    fetch download libzookeeper-java
    dpkg-deb --extract ./*.deb root
    version=$(dpkg-deb --field ./*.deb Version)
    [[ $version = "$branch".* ]] || echo "tests/zookeepers.sh: Debian $release now has ZooKeeper $version; update the pin"
    mv root/usr/share/java "$cache/$branch"
    cd "$cache"
    rm -r apt
}

for entry in "${branches[@]}"; do
    [ -d "$cache/${entry%:*}" ] || unpack "${entry%:*}" "${entry#*:}" >&2
done
