#!/usr/bin/env bash
# Checks the Python package. tests/run.sh calls this script, after it has built the binary in PROFFER_TEST_BINARY.
#
#   tests/python.sh                     ruff, mypy, the generated code, and both passes of the tests
#   tests/python.sh newest [ARGUMENTS]  pytest with the newest grpcio and protobuf
#   tests/python.sh oldest [ARGUMENTS]  pytest with the oldest ones, including the slow tests
#   tests/python.sh generate            writes the generated code again
set -euo pipefail
umask 022
cd "$(dirname "$0")/.."
root=$PWD
cache=$(realpath -m "${CARGO_TARGET_DIR:-target}/python")
cd frameworks/python

# The python3 in PATH may be in a home directory, where tasks that run as nobody cannot reach it.
python=/usr/bin/python3
unset PYTHONPATH
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ONLY_BINARY=grpcio,grpcio-tools

# Reports a step that cannot run. In CI, that is a failure.
skip() {
    echo "tests/python.sh: $1" >&2
    [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ] || exit 1
    [ -z "${PROFFER_TEST_SKIP_LIST:-}" ] || echo "$1" >>"$PROFFER_TEST_SKIP_LIST"
}

# Runs a command that fills a directory of the cache, unless it has succeeded with the present requirements.
cached() {
    local directory=$cache/$1 key
    shift
    key=$(cat requirements/*.txt <("$python" -V) <(echo "$directory") | sha256sum)
    [ "$(cat "$directory/key" 2>/dev/null)" != "$key" ] || return 0
    echo "tests/python.sh: downloading packages into $directory" >&2
    rm -rf "$directory"
    "$@" "$directory" && echo "$key" >"$directory/key"
}

create_environment() {
    "$python" -m venv "$2" && "$2/bin/python" -m pip install --quiet --requirement "requirements/$1.txt"
}

download_wheels() {
    "$cache/tests/bin/python" -m pip download --quiet --requirement "requirements/$1.txt" --dest "$2"
}

# Installs the package in a copy of the tests' environment, because the target directory may be closed to nobody.
install_package() {
    cached newest download_wheels newest
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    chmod 755 "$scratch"
    cp -al "$cache/tests" "$scratch/venv" 2>/dev/null || { rm -rf "$scratch/venv" && cp -a "$cache/tests" "$scratch/venv"; }
    export PATH=$scratch/venv/bin:$PATH
    python -m pip install --quiet --no-index --no-build-isolation .
}

use_oldest() {
    python -m pip install --quiet --no-index --find-links "$cache/oldest" --no-warn-conflicts -r requirements/oldest.txt
}

# The tests of the installation take their wheels from the cache.
run_pytest() {
    PIP_NO_INDEX=1 PIP_FIND_LINKS=$cache/newest python -m pytest --quiet -p no:cacheprovider --basetemp "$scratch/tmp" \
        --numprocesses auto --maxprocesses 8 --dist worksteal "$@"
}

lint() {
    local tools=$cache/tests/bin
    "$tools/ruff" check --no-cache --quiet "$root"
    "$tools/ruff" format --no-cache --quiet --check .
    "$tools/mypy" --cache-dir "$cache/mypy" --no-error-summary
    if cached generator create_environment generator; then
        "$cache/generator/bin/python" generate.py --check
    else
        skip "the check of Python's generated code needs PyPI and Python 3.10 or 3.11"
    fi
}

step=${1:-all}
case $step in
generate)
    cached generator create_environment generator
    exec "$cache/generator/bin/python" generate.py
    ;;
all | newest | oldest) [ $# = 0 ] || shift ;;
*)
    echo "tests/python.sh: unknown step $step; use newest, oldest or generate" >&2
    exit 2
    ;;
esac

if ! cached tests create_environment tests; then
    skip "the tests of the Python package need PyPI and Python 3.11 or later"
    exit 0
fi
[ "$step" != all ] || lint
install_package
[ "$step" = oldest ] || run_pytest "$@"
[ "$step" != newest ] || exit 0

if ! cached oldest download_wheels oldest; then
    skip "the tests with the oldest grpcio need PyPI and Python 3.11"
    exit 0
fi
use_oldest
if [ "$step" = oldest ]; then run_pytest "$@"; else run_pytest -m "not slow"; fi
