#!/usr/bin/env bash
# Checks the Python package. tests/run.sh calls this script, after it has built the binary in PROFFER_TEST_BINARY.
#
#   tests/python.sh                     both passes of the tests. The second leaves out the slow tests
#   tests/python.sh newest [ARGUMENTS]  pytest with the newest grpcio and protobuf
#   tests/python.sh oldest [ARGUMENTS]  pytest with the oldest ones, including the slow tests
#   tests/python.sh fetch               only downloads the packages of all steps
#   tests/python.sh lint                ruff, mypy and the check of the generated code
#   tests/python.sh generate            writes the generated code again
set -euo pipefail
umask 022
cd "$(dirname "$0")/.."
root=$PWD
cache=$(realpath -m "${CARGO_TARGET_DIR:-target}/python")
junit=$(realpath -m "${CARGO_TARGET_DIR:-target}/junit")
cd frameworks/python

# The python3 in PATH may be in a home directory, where the users of tasks cannot reach it.
python=/usr/bin/python3
versions=(3.10 3.15)
# Without stored byte code, each worker of each pass would compile the tests and the package again.
unset PYTHONPATH PYTHONDONTWRITEBYTECODE
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ONLY_BINARY=grpcio,grpcio-tools

# Runs a command that fills a directory of the cache, unless it has succeeded with the present requirements.
cached() {
    local name=$1 command=$2 directory=$cache/$1 key
    key=$(cat requirements/{"$name",newest}.txt <("$python" -V) <(echo "$directory") | sha256sum)
    [ "$(cat "$directory/key" 2>/dev/null)" != "$key" ] || return 0
    echo "tests/python.sh: downloading packages into $directory" >&2
    rm -rf "$directory"
    "$command" "requirements/$name.txt" "$directory" && echo "$key" >"$directory/key"
}

# With --no-deps, `pip check` fails if an indirect dependency has no pin.
create_environment() {
    "$python" -m venv "$2" && "$2/bin/pip" install --quiet --no-deps --no-compile --requirement "$1" || return
    "$2/bin/pip" check >&2 || return
    # pip would also compile the packages' own tests and other code that never runs here.
    "$python" -m compileall -q -x 'site-packages/(.*/tests|mypyc?|debugpy|jedi)/' "$2/lib"
}

download_wheels() {
    "$cache/tests/bin/pip" download --quiet --no-deps --requirement "$1" --dest "$2"
}

# Provides the oldest and the newest supported Python for test_pool_versions.py, which needs micromamba.
fetch_versions() {
    local version directory=$cache/versions key
    command -v micromamba >/dev/null || return 0
    key=$(cat requirements/newest.txt <(echo "${versions[*]}") | sha256sum)
    [ "$(cat "$directory/key" 2>/dev/null)" != "$key" ] || return 0
    rm -rf "$directory"
    for version in "${versions[@]}"; do
        micromamba create --yes --quiet --channel conda-forge --prefix "$directory/$version" "python=$version" pip >/dev/null
        "$directory/$version/bin/python" -m pip install --quiet --root-user-action ignore -r requirements/newest.txt
    done
    echo "$key" >"$directory/key"
}

# Provides the packages of a file in requirements/. If that fails, `lacking` has the reason.
fetch() {
    local name=$1
    lacking="$python 3.11 or later, with venv"
    "$python" -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null || return 1
    lacking="Python 3.11, the last version with wheels of the oldest grpcio"
    [[ $name = tests || $name = newest || $("$python" -V) = "Python 3.11."* ]] || return 1
    lacking="the packages of requirements/$name.txt from PyPI"
    case $name in
    tests | generator) cached "$name" create_environment ;;
    newest | oldest) cached "$name" download_wheels ;;
    esac
}

# Reports a step whose packages could not be fetched. In CI, that is a failure.
skip() {
    echo "tests/python.sh: $1 needs $lacking" >&2
    [ -z "${PROFFER_TEST_REQUIRE_ALL:-}" ] || status=1
    [ -z "${PROFFER_TEST_SKIP_LIST:-}" ] || echo "$1 needs $lacking" >>"$PROFFER_TEST_SKIP_LIST"
}

# Installs the package in a copy of the tests' environment, because the target directory may be closed to tasks.
install_package() {
    scratch=$(mktemp -d)
    # Tasks that root starts for a user have their own /tmp.
    if [ "$EUID" = 0 ]; then venv=$(mktemp -d -p /srv); else venv=$(mktemp -d); fi
    # The temporary files of a failed pass stay.
    trap 'rm -rf "$venv"; rmdir --ignore-fail-on-non-empty "$scratch"' EXIT
    chmod 755 "$scratch"
    cp -alT "$cache/tests" "$venv" 2>/dev/null || { rm -rf "${venv:?}"/* && cp -aT "$cache/tests" "$venv"; }
    fetch_versions
    export PATH=$venv/bin:$PATH PROFFER_TEST_PYTHONS=$venv/versions
    [ ! -d "$cache/versions" ] || cp -al "$cache/versions" "$venv" 2>/dev/null || cp -a "$cache/versions" "$venv"
    python -m pip install --quiet --no-index --no-build-isolation .
}

run_pass() {
    local pass=$1
    shift
    rm -f "$junit/python-$pass.xml"
    if ! { fetch tests && fetch newest && fetch "$pass"; }; then
        skip "pytest with the $pass grpcio"
        return
    fi
    [ -n "$scratch" ] || install_package
    [ "$pass" = newest ] ||
        python -m pip install --quiet --no-index --find-links "$cache/oldest" --no-warn-conflicts -r requirements/oldest.txt
    # The tests of the installation take their wheels from the cache. The tests mostly wait, so each core gets two
    # workers. A file stays on one worker, so that its clusters and pools start only once.
    if PIP_NO_INDEX=1 PIP_FIND_LINKS=$cache/newest python -m pytest --quiet -p no:cacheprovider \
        --basetemp "$scratch/$pass" --junitxml "$junit/python-$pass.xml" -o "junit_suite_name=python-$pass" \
        --numprocesses $((2 * $(nproc))) --maxprocesses 8 --dist loadfile --no-loadscope-reorder "$@"; then
        rm -rf "${scratch:?}/$pass"
    else
        status=1
    fi
}

lint() {
    local tools=$cache/tests/bin
    if fetch tests; then
        "$tools/ruff" check --no-cache --quiet "$root" || status=1
        "$tools/ruff" format --no-cache --quiet --check . || status=1
        "$tools/mypy" --cache-dir "$cache/mypy" --no-error-summary || status=1
    else
        skip "the check with ruff and mypy"
    fi
    if fetch generator; then
        "$cache/generator/bin/python" generate.py --check || status=1
    else
        skip "the check of Python's generated code"
    fi
}

status=0 scratch=
case ${1:-all} in
all)
    run_pass newest
    run_pass oldest -m "not slow"
    ;;
newest | oldest) run_pass "$@" ;;
fetch)
    # The steps that lack their packages add themselves to the list of skips.
    { fetch tests && fetch newest && fetch oldest && fetch generator; } || PROFFER_TEST_SKIP_LIST='' skip "a later step"
    fetch_versions
    ;;
lint) lint ;;
generate)
    fetch generator || { echo "tests/python.sh: generate needs $lacking" >&2 && exit 1; }
    "$cache/generator/bin/python" generate.py
    ;;
*)
    echo "tests/python.sh: unknown step $1; use newest, oldest, fetch, lint or generate" >&2
    exit 2
    ;;
esac
[ $status = 0 ]
