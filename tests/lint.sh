#!/usr/bin/env bash
# Runs the formatters and linters. They are separate from the tests, so that a new lint in a newer Rust stops no test.
#
#   tests/lint.sh            all of them
#   tests/lint.sh PART...    some of: rust, python, protos, dependencies
set -euo pipefail
cd "$(dirname "$0")/.."

tools=(buf=1.66.0 cargo-deny=0.19.0)
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/proffer-tests/linters/$(sha256sum <<<"${tools[*]}" | cut -c 1-12)
PATH=$prefix/bin:$PATH
# The commit of each release, with buf's rules for it. 0.1 and 0.2 lacked the options that name generated code.
releases=(33647d6:WIRE_JSON b906483:WIRE_JSON 91698004:PACKAGE 54baa1b5:PACKAGE 44c55f30:PACKAGE)

say() {
    echo "tests/lint.sh: $1" >&2
}

require() {
    if [ ! -x "$prefix/bin/$1" ] && command -v micromamba >/dev/null; then
        micromamba create --yes --quiet --channel conda-forge --prefix "$prefix" "${tools[@]}" >/dev/null
        hash -r
    fi
    command -v "$1" >/dev/null || { say "$1 is missing. Install it, or micromamba, which then downloads it" && false; }
}

lint_rust() {
    local status=0
    cargo fmt --all --check || status=1
    cargo clippy --locked --workspace --features e2e/past-releases --all-targets --keep-going --quiet -- -D warnings || status=1
    cargo clippy --locked --package proffer --no-default-features --quiet -- -D warnings || status=1
    return $status
}

lint_python() {
    tests/python.sh lint
}

# compare_protos COMMIT RULES
compare_protos() {
    git archive --format=tar "$1:proto" >"$scratch/earlier.tar" &&
        buf build "$scratch/earlier.tar" --output "$scratch/earlier.binpb" &&
        (cd proto && buf breaking --against "$scratch/earlier.binpb" --config "{\"version\":\"v2\",\"breaking\":{\"use\":[\"$2\"]}}")
}

# Users may install any commit on main, so the one that this work began from counts as a release too.
lint_protos() {
    local release base status=0
    cargo run --locked --quiet -p proto-generate -- --check || return
    require buf || return
    if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
        say "skipping the protos, because a shallow clone lacks the earlier releases. Run: git fetch --unshallow"
        [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ]
        return
    fi
    base=$(git merge-base HEAD origin/main 2>/dev/null || git rev-parse HEAD)
    for release in "${releases[@]}" "$base:PACKAGE"; do
        compare_protos "${release%:*}" "${release#*:}" || { say "the protos are not compatible with ${release%:*}" && status=1; }
    done
    return $status
}

lint_dependencies() {
    require cargo-deny && cargo-deny --locked --log-level error check licenses sources
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
[ $# -gt 0 ] || set -- protos dependencies rust python
status=0
for part; do
    declare -F "lint_$part" >/dev/null || { say "unknown part $part; use rust, python, protos or dependencies" && exit 2; }
    "lint_$part" || status=1
done
exit $status
