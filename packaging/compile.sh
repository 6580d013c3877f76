#!/usr/bin/env bash
# Compiles the binary for glibc 2.17 and prints its path: compile.sh [--client]
# Zig provides the linker and the symbols of that glibc. Needs Rust, and Python with venv.
set -euo pipefail
cd "$(dirname "$0")/.."

target=x86_64-unknown-linux-gnu
built=$(realpath -m "${CARGO_TARGET_DIR:-target}")
features=()
if [ "${1:-}" = --client ]; then
    features=(--no-default-features)
    # Both builds give their binary the same name.
    built=$built/client
fi

zig=$(packaging/zig.sh)
PATH=$zig:$PATH cargo zigbuild --locked --profile dist --target "$target.2.17" --target-dir "$built" \
    -p proffer "${features[@]}" >&2
echo "$built/$target/dist/proffer"
