# Functions that download packages of another Debian release, without installing anything.
# shellcheck shell=bash

# apt-get with package lists of its own, so that the machine's stay as they are.
fetch() {
    apt-get -qq -o "Dir::State=$PWD" -o "Dir::State::status=$PWD/status" -o "Dir::Cache=$PWD" \
        -o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o "APT::Sandbox::User=$(id -un)" -o Acquire::Languages=none -o Acquire::Retries=3 \
        -o Acquire::IndexTargets::deb::DEP-11::DefaultEnabled=false \
        -o Acquire::IndexTargets::deb::Contents-deb::DefaultEnabled=false "$@"
}

# enter_release RELEASE DIRECTORY: changes to a new directory, in which `fetch` has the packages of this release.
enter_release() {
    local mirror
    # The mirror that the machine uses itself.
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | awk 'NR == 1')
    [ -n "$mirror" ] || { echo "$0: run apt-get update first; it tells where packages are" && return 1; }
    mkdir -p "$2"/{lists,archives}/partial
    cd "$2" || return
    : >status
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >sources.list
    fetch update
}
