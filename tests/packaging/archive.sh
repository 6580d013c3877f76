#!/usr/bin/env bash
# Sets up a cluster on separate machines that have only the tarball: archive.sh DIRECTORY
set -euo pipefail
dist=${1:?give the directory that packaging/build.sh has built}

"$(dirname "$0")/../site/run.sh" "$(realpath -e "$dist"/proffer-*-linux.tar.gz)" \
    bash -ec 'site on ann@laptop proffer run -- hostname | grep "^node"'
