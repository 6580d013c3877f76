#!/usr/bin/env bash
# Tests the files that packaging/build.sh has built: run.sh [DIRECTORY]. Default: target/packages.
# Each script says what it needs. cargo-install.sh is separate, because it compiles everything again.
set -euo pipefail
here=$(dirname "$0")
for script in files image glibc debian; do
    "$here/$script.sh" "${1:-$here/../../target/packages}"
done
