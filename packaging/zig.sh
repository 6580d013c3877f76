#!/usr/bin/env bash
# Installs Zig and cargo-zigbuild from PyPI into the target directory, and prints the directory of their commands.
# Needs Python with venv.
set -euo pipefail
cd "$(dirname "$0")/.."

tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/zig")
[ -x "$tools/bin/pip" ] || python3 -m venv "$tools"
"$tools/bin/pip" install --quiet --disable-pip-version-check ziglang==0.17.1 cargo-zigbuild==0.24.1 >&2
echo "$tools/bin"
