#!/usr/bin/env bash
# Tests the files that packaging/build.sh has built: run.sh [DIRECTORY]. Default: target/packages.
# They need the portable binary, which packaging/build.sh compiles when it gets no arguments.
# Each script says what it needs. cargo-install.sh is separate, because it compiles everything again.
set -euo pipefail
here=$(dirname "$0")
dist=${1:-$here/../../target/packages}
"$here/../../packaging/check-portable.sh" "$dist"/proffer-*-linux
for script in files client lintian image glibc debian archive; do
    "$here/$script.sh" "$dist"
done
