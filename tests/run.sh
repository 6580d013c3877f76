#!/usr/bin/env bash
# Runs the tests.
#
#   tests/run.sh                    the quick tests that need neither root nor outside programs, and `proffer demo`
#   tests/run.sh --all [FILTER]     all tests. As root on Debian, it first installs the programs that they need
#   tests/run.sh --main             a fixed selection of those: each main use on separate machines, doc tests and Python
#   tests/run.sh PART [FILTER]      one crate, by name or directory
#   tests/run.sh frameworks/python  the Python package. Further arguments go to pytest
#   tests/run.sh FILTER             the Rust tests whose names contain FILTER
#   tests/run.sh --install          only installs the programs
set -euo pipefail
# Tasks of other Unix users run the programs that are built here.
umask 022
cd "$(dirname "$0")/.."

nextest_version=0.9.143
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
PATH=$PATH:$target/tools/bin
# Most of a cluster test is waiting. The limit leaves each test enough ports.
threads=$(($(nproc) * 3 < 16 ? $(nproc) * 3 : 16))
# Cargo's arguments for the tests to build and run.
selection=(--workspace --tests)
total=0 failed=0 failed_steps=()

say() {
    echo "tests/run.sh: $1" >&2
}

refuse() {
    say "$1"
    exit 2
}

# Runs a command under a name, and prints its time. The run continues after a failure.
step() {
    local name=$1 start=$SECONDS
    shift
    "$@" || failed_steps+=("$name")
    say "$name took $((SECONDS - start)) s"
}

# Prints the name of the workspace's crate that has this name or directory, if there is one.
crate_of() {
    cargo tree --locked --workspace --depth 0 --prefix none |
        awk -v name="$1" -v directory="($PWD/${1%/})" '$1 == name || index($0, directory) { print $1 }'
}

# Builds the selection and the programs that tests run, and links those where other Unix users can reach them.
build() {
    local program programs=(--bin proffer --bin download --bin custom-executor --bin database --bin work-queue)
    cargo build --locked "${selection[@]}" "${programs[@]}" --message-format json-render-diagnostics >"$scratch/build.json"
    sed -n 's/.*"profile":{[^}]*"test":false.*"executable":"\([^"]*\)".*/\1/p' "$scratch/build.json" |
        while read -r program; do
            ln "$program" "$scratch" 2>/dev/null || cp "$program" "$scratch"
        done
    export PROFFER_TEST_BINARY=$scratch/proffer
}

install_nextest() {
    command -v cargo-nextest >/dev/null && return
    say "cargo-nextest is missing. Building it once, into $target/tools"
    cargo install cargo-nextest --version $nextest_version --locked --debug --config profile.dev.debug=false \
        --no-default-features --features default-no-update --root "$target/tools"
}

# Without a download, its tests report that they are skipped.
optional_download() {
    "$@" >/dev/null || [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ]
}

download_for_main() {
    optional_download tests/site/image.sh &
    local status=0 image=$!
    tests/python.sh fetch || status=$?
    "$scratch/download" tests/e2e/tests/commands/releases/requirements.txt || status=$?
    wait $image && return $status
}

# Fetches all that the tests would otherwise wait for.
download() {
    find tests/e2e -name requirements.txt -exec "$scratch/download" {} + &
    local status=0 clients=$!
    download_for_main || status=$?
    export PROFFER_TEST_HAPROXIES
    if ! PROFFER_TEST_HAPROXIES=$(tests/haproxies.sh); then
        echo "the comparison of HAProxy's versions needs their download" >>"$PROFFER_TEST_SKIP_LIST"
        [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ] || status=1
    fi
    optional_download tests/docker-engine.sh || status=1
    optional_download tests/zookeepers.sh || status=1
    wait $clients && return $status
}

# prepare DOWNLOAD-FUNCTION
prepare() {
    step installation tests/install.sh
    install_nextest
    build
    step downloads "$1"
}

# Prints each failed test of a JUnit file with the first lines of its error, which long logs would bury.
errors_in() {
    awk -F '"' '
        /^ *<testcase / { name = $2; has_failed = left = 0 }
        /^ *<(failure|error)[ \/>]/ { print "--- " name; has_failed = 1 }
        has_failed && /(^|>)Error: | panicked at / { has_failed = 0; left = 8; sub(/^ *<[^>]*>/, "") }
        /^--- last lines of / { left = 0 }
        left > 0 && /[^ ]/ { print substr($0, 1, 400); left-- }
        /<\// { left = 0 }
    ' "$1" | sed "s/<\/.*//; s/&quot;/\"/g; s/&apos;/'/g; s/&lt;/</g; s/&gt;/>/g; s/&amp;/\\&/g"
}

# Runs the selection with nextest, which writes the JUnit file of this name.
with_nextest() {
    local report=$target/junit/$1.xml written=target/nextest/${NEXTEST_PROFILE:-default}/junit.xml status=0
    shift
    rm -f "$report" "$written"
    cargo nextest run --locked "${selection[@]}" --test-threads "$threads" "$@" || status=$?
    mv "$written" "$report" || return
    total=$(grep -c '^ *<testcase ' "$report")
    failed=$(grep -cE '^ *<(failure|error)[ />]' "$report")
    errors_in "$report" >>"$scratch/errors"
    return $status
}

with_cargo() {
    local status=0
    RUST_TEST_THREADS=$threads cargo test --locked "${selection[@]}" --no-fail-fast "$@" | tee "$scratch/results" || status=$?
    total=$(grep -cE '^test .* \.\.\. (ok|FAILED)$' "$scratch/results")
    failed=$(grep -cE '^test .* \.\.\. FAILED$' "$scratch/results")
    return $status
}

rust_tests() {
    local PROFFER_TEST_SKIP_LIST=$scratch/skipped-rust
    if command -v cargo-nextest >/dev/null; then
        step "Rust's tests" with_nextest "$@"
    else
        step "Rust's tests" with_cargo "${@:2}"
    fi
    [ "$total" -gt 0 ] || failed_steps+=("no test matches")
}

doc_tests() {
    cargo test --locked --workspace --doc --quiet >"$scratch/docs" || { cat "$scratch/docs" && false; }
}

run_basic() {
    local slow
    unset PROFFER_TEST_REQUIRE_ALL
    build
    mapfile -t slow < <(sed -n 's/^[a-z]/--skip\n&/p' tests/slow.txt)
    PROFFER_TEST_BASIC=1 rust_tests basic -- "${slow[@]}"
    step "proffer demo" "$PROFFER_TEST_BINARY" demo
}

run_main() {
    prepare download_for_main
    NEXTEST_PROFILE=main rust_tests main
    step "doc tests" doc_tests
    step "Python's tests" tests/python.sh newest -m "not slow"
}

# In the same directory, the build without servers would replace the full binary.
build_client() {
    cargo build --locked --package proffer --no-default-features --target-dir "$target/client"
    export PROFFER_TEST_CLIENT=$target/client/debug/proffer
}

run_all() {
    prepare download
    # With a filter, a test that needs the client builds it.
    [ $# -gt 0 ] || build_client
    rust_tests all "$@"
    [ $# = 0 ] || return 0
    step "doc tests" doc_tests
    step "Python's tests" tests/python.sh
}

# The whole workspace stays selected where the binary is needed, so that its libraries always get the same features.
run_part() {
    local crate
    crate=$(crate_of "$1")
    case $crate in
    "") build ;;
    e2e) selection=(--workspace --test suites) && build ;;
    *) selection=(--package "$crate") ;;
    esac
    [ -z "$crate" ] || shift
    rust_tests part "$@"
}

run_python() {
    selection=(--workspace --test arguments)
    build
    step "Python's tests" tests/python.sh ${1+newest "$@"}
}

# The test runners count a skipped test as passed.
summarise() {
    local skipped
    skipped=$(wc -l <"$scratch/skipped-rust")
    [ $# = 0 ] || sort -u "$scratch"/skipped* | sed 's/^/skipped: /' >&2
    [ "$total" = 0 ] || say "$((total - failed - skipped)) Rust tests passed, $failed failed and $skipped were skipped, after $SECONDS s"
    [ $# -gt 0 ] || say "the skipped tests need root or outside programs. To run them, the slow tests and Python's: tests/run.sh --all"
    [ ${#failed_steps[@]} -gt 0 ] || return 0
    cat "$scratch/errors" >&2
    printf 'tests/run.sh: FAILED: %s\n' "${failed_steps[@]}" >&2
    exit 1
}

case ${1:-} in
-h | --help) exec sed -n '2,/^set /s/^# \?//p' tests/run.sh ;;
--install) exec tests/install.sh ;;
esac
command -v cargo >/dev/null || refuse "cargo is missing. Install Rust 1.100 or later, for example from https://rustup.rs"
mkdir -p "$target/junit"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT
chmod 755 "$scratch"
touch "$scratch"/{errors,skipped,skipped-rust}
export PROFFER_TEST_SKIP_LIST=$scratch/skipped
# Tests read the files of ended tasks, which agents would remove at once on a nearly full disk.
export PROFFER_AGENT_GC_DISK_HEADROOM=0

case ${1:-} in
"") run_basic ;;
--all) run_all "${@:2}" ;;
--main) run_main ;;
-*) refuse "unknown option $1; see tests/run.sh --help" ;;
frameworks/python | frameworks/python/) run_python "${@:2}" ;;
*) run_part "$@" ;;
esac
summarise "$@"
