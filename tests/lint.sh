#!/usr/bin/env bash
# Runs the formatters and linters. They are separate from the tests, so that a new lint in a newer Rust stops no test.
set -euo pipefail
cd "$(dirname "$0")/.."
status=0
cargo fmt --all --check || status=1
cargo clippy --locked --workspace --features e2e/past-releases --all-targets --keep-going --quiet -- -D warnings || status=1
tests/python.sh lint || status=1
exit $status
