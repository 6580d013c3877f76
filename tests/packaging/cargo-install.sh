#!/usr/bin/env bash
# Installs the latest commit from this repository's git URL into a temporary directory. It takes as long as a release build.
set -euo pipefail
source "$(dirname "$0")/checks.sh"
repository=$(git -C "$(dirname "$0")" rev-parse --show-toplevel)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cargo install --git "file://$repository" proffer --locked --root "$work"
check "the installed binary runs" prints '^proffer [0-9]' bin/proffer --version
