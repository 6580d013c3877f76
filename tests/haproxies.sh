#!/usr/bin/env bash
# Prints the paths of later HAProxy versions than Debian 12 has, divided by ":". They come from Debian's later releases.
# Nothing is installed: the packages are unpacked into a cache directory, with the libraries that they were built for.
set -euo pipefail

# Each HAProxy branch, and the Debian release that has it. Mirrors keep only the latest patch of a branch, so a closer
# pin would soon fail. If Debian moves to another branch, this script reports it and uses that one.
pins=(3.0:trixie 3.2:forky)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/haproxy
mkdir -p "$cache"
# Several checkouts may be tested at the same time.
exec 9>"$cache/lock"
flock 9

# apt-get with package lists and downloads of its own, so that the machine's stay as they are.
fetch() {
    local place=$1
    shift
    local options=(
        -qq
        -o "Dir::State=$place/state"
        -o "Dir::State::status=$place/state/status"
        -o "Dir::Cache=$place/cache"
        -o "Dir::Etc::SourceList=$place/sources.list"
        -o "Dir::Etc::SourceParts=/dev/null"
        -o "APT::Sandbox::User=$(id -un)"
        -o "Acquire::Languages=none"
        -o "Acquire::Retries=3"
        -o "Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false"
        -o "Acquire::IndexTargets::deb::Contents-deb::DefaultEnabled=false"
    )
    apt-get "${options[@]}" "$@"
}

# Unpacks HAProxy of one Debian release into a new directory.
unpack() {
    local release=$1 place=$2 mirror
    # The mirror that the machine uses itself.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    [ -n "$mirror" ] || { echo "tests/haproxies.sh: run apt-get update first; it tells where packages are" && return 1; }
    mkdir -p "$place"/{state/lists/partial,cache/archives/partial,root}
    : >"$place/state/status"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $release main" >"$place/sources.list"
    fetch "$place" update
    # What haproxy needs besides libraries is of no use to a test.
    fetch "$place" install --yes --no-install-recommends --download-only haproxy
    local package
    for package in "$place"/cache/archives/{haproxy,lib}*.deb; do
        dpkg-deb --extract "$package" "$place/root"
    done
    rm -r "$place/state" "$place/cache" "$place/sources.list"
}

# Writes a program that runs HAProxy with its own libraries, also when it starts itself anew for a reload.
wrap() {
    local place=$1 loader libraries
    loader=$(find "$place/root" -name 'ld-linux*.so.*' -type f | head -n 1)
    libraries=$(find "$place/root" -name 'lib*.so*' -printf '%h\n' | sort -u | paste -sd :)
    cat >"$place/haproxy" <<END
#!/bin/sh
exec "$loader" --argv0 "\$0" --library-path "$libraries" "$place/root/usr/sbin/haproxy" "\$@"
END
    chmod +x "$place/haproxy"
}

programs=()
for pin in "${pins[@]}"; do
    branch=${pin%:*} release=${pin#*:}
    place=$cache/$release-$branch
    if ! "$place/haproxy" -v >/dev/null 2>&1; then
        rm -rf "$place"
        unpack "$release" "$place" >&2
        wrap "$place"
    fi
    version=$("$place/haproxy" -v | awk 'NR == 1 { print $3 }')
    # Debian keeps no earlier branches, and testing the new one is better than testing none.
    [[ $version = "$branch".* ]] || echo "tests/haproxies.sh: Debian $release now has HAProxy $version; update the pin" >&2
    programs+=("$place/haproxy")
done
(IFS=: && echo "${programs[*]}")
