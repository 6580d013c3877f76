#!/usr/bin/env bash
# Checks the package against Debian's policy: lintian.sh DIRECTORY. As root, it installs lintian if it is missing.
set -euo pipefail
source "$(dirname "$0")/checks.sh"
dist=${1:?give the directory that packaging/build.sh has built}
if ! command -v lintian >/dev/null; then
    apt-get update -qq
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends lintian >/dev/null
fi
check "lintian has no errors or warnings" lintian --allow-root --fail-on error,warning "$dist"/*.deb
