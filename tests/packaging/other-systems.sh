#!/usr/bin/env bash
# Checks the builds for other systems. It needs rustup, and Zig compiles the C code of libraries.
#
#   other-systems.sh          both checks
#   other-systems.sh macos    `cargo check` of the client for macOS on ARM64
#   other-systems.sh arm64    `cargo check` of all of Proffer for Linux on ARM64
set -euo pipefail
cd "$(dirname "$0")/../.."
case $* in
'') systems=(macos arm64) ;;
macos | arm64) systems=("$1") ;;
*) echo "usage: $0 [macos | arm64]" >&2 && exit 2 ;;
esac

built=$(realpath -m "${CARGO_TARGET_DIR:-target}/other-systems")
zig=$(packaging/zig.sh)

# check TARGET [CARGO'S ARGUMENTS]
check() {
    rustup target add "$1"
    PATH=$zig:$PATH CARGO_BUILD_WARNINGS=deny cargo-zigbuild check --locked --keep-going --message-format short \
        --target "$1" --target-dir "$built" --package proffer "${@:2}"
    echo "ok: $1"
}

for system in "${systems[@]}"; do
    case $system in
    macos) check aarch64-apple-darwin --no-default-features ;;
    arm64) check aarch64-unknown-linux-gnu ;;
    esac
done
