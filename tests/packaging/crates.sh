#!/usr/bin/env bash
# Packages the Rust SDK and the crates that it needs, and checks the manual's example against the packages.
#
#   crates.sh               also builds each package, and the example with each feature of the SDK; many minutes
#   crates.sh --no-verify   only runs `cargo check` on the example. A workspace build cannot replace that, because it
#                           gives the SDK's crates features that users do not have
set -euo pipefail
source "$(dirname "$0")/checks.sh"
if [ $# -gt 0 ] && [ "$*" != --no-verify ]; then
    echo "usage: $0 [--no-verify]" >&2
    exit 2
fi
cd "$(dirname "$0")/../.."
manual=$PWD/docs/frameworks/rust.md
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/crates")
export CARGO_TARGET_DIR CARGO_PROFILE_DEV_DEBUG=false
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Prints the manual's first block in this language.
block() {
    awk -v start="\`\`\`$1" 'inside && /^```/ { exit } inside { print } index($0, start) == 1 { inside = 1 }' "$manual"
}

crates=$(cargo tree --package proffer-framework --all-features --edges no-dev --prefix none | awk '/ \(\// { print $1 }' | sort -u)
mapfile -t selection < <(awk '{ print "--package=" $0 }' <<<"$crates")
rm -rf "$CARGO_TARGET_DIR/package"
check "the crates can be packaged" cargo package --allow-dirty "${selection[@]}" "$@"

cargo new --quiet --vcs none "$work/hello"
cp Cargo.lock "$work/hello"
cd "$work/hello"
block rust >src/main.rs
block toml | sed 's/git = "[^"]*"/version = "*"/' >>Cargo.toml
echo '[patch.crates-io]' >>Cargo.toml
for crate in $crates; do
    mkdir "../$crate"
    tar -xzf "$CARGO_TARGET_DIR/package/$crate"-[0-9]*.crate --strip-components 1 -C "../$crate"
    echo "$crate = { path = \"../$crate\" }" >>Cargo.toml
done

if [ $# -gt 0 ]; then
    check "the example compiles with the packages" cargo check
    exit
fi
check "the example builds with the packages" cargo build
for feature in zookeeper testing; do
    check "the example compiles with the feature $feature" cargo check --features "proffer-framework/$feature"
done
