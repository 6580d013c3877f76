#!/usr/bin/env bash
# Runs `cargo check` for other systems, and fails on warnings. It links and runs nothing.
#
#   other-systems.sh          both checks
#   other-systems.sh macos    the client for macOS on ARM64
#   other-systems.sh arm64    all of Proffer for Linux on ARM64
#
# Zig compiles the C code of libraries. Where rustup cannot add the target for macOS, the script takes an older Rust from
# conda-forge, which needs micromamba.
set -euo pipefail
cd "$(dirname "$0")/../.."
case $* in
'') systems=(macos arm64) ;;
macos | arm64) systems=("$1") ;;
*) echo "usage: $0 [macos | arm64]" >&2 && exit 2 ;;
esac

older_version=1.96.0
built=$(realpath -m "${CARGO_TARGET_DIR:-target}/other-systems")
older=$built/rust-$older_version
zig=$(packaging/zig.sh)

install_older_rust() {
    [ -x "$older/bin/cargo" ] || micromamba create --quiet --yes --prefix "$older" --channel conda-forge \
        "rust=$older_version" "rust-std-aarch64-apple-darwin=$older_version" >/dev/null
    # Unlike RUSTFLAGS, a wrapper leaves the libraries alone. It turns on the features that became stable later.
    install /dev/stdin "$built/rustc-wrapper" <<'END'
#!/bin/sh
exec "$@" -D warnings -A unknown-lints -A unused-features '-Zcrate-attr=feature(never_type)'
END
}

# check TARGET [CARGO'S ARGUMENTS]
check() (
    target=$1
    arguments=("${@:2}")
    PATH=$zig:$PATH
    if rustup target add "$target"; then
        export CARGO_BUILD_WARNINGS=deny
    elif [ "$target" = aarch64-apple-darwin ]; then
        install_older_rust
        export PATH=$older/bin:$PATH RUSTC_BOOTSTRAP=1 RUSTC_WORKSPACE_WRAPPER=$built/rustc-wrapper
        arguments+=(--ignore-rust-version)
    else
        echo "$0: $target needs rustup, because Rust $older_version cannot compile the servers' library smallvec" >&2
        exit 1
    fi
    echo "checking $target with $(rustc --version)"
    cargo-zigbuild check --locked --keep-going --message-format short --target "$target" --target-dir "$built" \
        --package proffer "${arguments[@]}"
    echo "ok: $target"
)

for system in "${systems[@]}"; do
    case $system in
    macos) check aarch64-apple-darwin --no-default-features ;;
    arm64) check aarch64-unknown-linux-gnu ;;
    esac
done
