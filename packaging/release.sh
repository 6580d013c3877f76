#!/usr/bin/env bash
# Runs every check of a release, and builds its files into target/packages. It needs root on Debian 12 for x86-64,
# with rustup and micromamba.
#
#   packaging/release.sh            all steps that have not passed at this commit. Together they take many hours
#   packaging/release.sh STEP...    only these, even if they have passed
#   packaging/release.sh --list     the steps in their order
#
# The run goes on after a failed step. After a failure or an interruption, run it again to continue.
# target/release-checks has each step's output in STEP.log, and the commit at which it has passed in STEP.passed.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/steps.sh

steps=(
    lint tests packages oldest_python mixed_versions upgrade docker_engines soak sequences operations long_run systemd
    slurm crates cargo_install other_systems arm64_demo fresh_debian
)
# These steps check the files that the step `packages` has built.
steps_with_packages=(oldest_python mixed_versions upgrade operations long_run systemd slurm)
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
logs=$target/release-checks
commit=$(git rev-parse HEAD)
export PROFFER_TEST_REQUIRE_ALL=1

say() {
    echo "packaging/release.sh: $1" >&2
}

# A step only counts for the commit if the checkout is still that commit when the step ends.
check_checkout() {
    [ "$(git rev-parse HEAD)" = "$commit" ] || { say "the checkout has moved to another commit" && return 1; }
    [ -z "$(git status --porcelain)" ] || { say "the checkout has changes, so others could not check the result; commit them" && return 1; }
}

# The checks after `packages` run the binary that users get.
packaged() {
    [ "$(cat target/packages/.commit)" = "$commit" ] || { say "the packages are not of this commit; add the step packages" && return 1; }
    realpath -e target/packages/proffer-*-x86_64-linux
}

# suite FILTER [CARGO'S ARGUMENTS]
suite() {
    local binary
    binary=$(packaged)
    PROFFER_TEST_BINARY=$binary cargo test --locked --workspace "${@:2}" --test suites "$1" -- --nocapture
}

step_lint() { tests/lint.sh; }
step_tests() { tests/run.sh && tests/run.sh --all; }
# Each build empties target/packages, so the packages of another build never have this mark.
step_packages() {
    forget "${steps_with_packages[@]}"
    packaging/build.sh
    echo "$commit" >target/packages/.commit
    tests/packaging/run.sh
}
step_oldest_python() { binary=$(packaged) && PROFFER_TEST_BINARY=$binary tests/python.sh oldest; }
step_mixed_versions() { suite faults::versions --features e2e/past-releases; }
# The previous release builds its own package, because its units differ.
step_upgrade() {
    local previous source
    packaged >/dev/null
    previous=$(sed -n 's/^const RELEASE: &str = "\(.*\)";/\1/p' tests/e2e/tests/faults/versions.rs)
    source=$target/releases/package-$previous
    git worktree prune
    [ -d "$source" ] || git worktree add --detach "$source" "$previous"
    if [ ! -d "$source/target/packages" ]; then
        # The portable binary of 0.5 does not link, because it calls a function that glibc 2.17 lacks.
        cargo build --locked --release --manifest-path "$source/Cargo.toml" --target-dir "$source/target" --package proffer
        env -u CARGO_TARGET_DIR "$source/packaging/build.sh" --unchecked "$source/target/release/proffer"
    fi
    tests/packaging/upgrade.sh "$source"/target/packages/*.deb target/packages/*.deb
}
step_docker_engines() { PROFFER_TEST_DOCKER_ENGINES=containerd,classic tests/run.sh --all docker::images; }
step_soak() { cargo run --locked --release -p sim -- soak --minutes 10; }
step_operations() { PROFFER_OPERATIONS_MINUTES=120 PROFFER_OPERATIONS_SEED=2 suite operations::histories::random; }
step_long_run() { PROFFER_OPERATIONS_MINUTES=90 suite long_run; }
step_sequences() {
    PROFFER_TEST_SEQUENCE_STEPS=3 PROFFER_TEST_SEQUENCES=1000 \
        cargo test --locked --release -p marathon-lite-core --test scheduling sequences::
}
step_systemd() { binary=$(packaged) && tests/systemd/run.sh "$binary"; }
step_slurm() { binary=$(packaged) && tests/slurm/run.sh "$binary" && RELEASE=forky tests/slurm/run.sh "$binary"; }
step_crates() { tests/packaging/crates.sh; }
step_cargo_install() { tests/packaging/cargo-install.sh; }
step_other_systems() { tests/packaging/other-systems.sh; }
step_arm64_demo() { tests/packaging/arm64-demo.sh; }
step_fresh_debian() { tests/fresh-debian.sh user && tests/fresh-debian.sh packages; }

case ${1:-} in
-h | --help) exec sed -n '2,/^set /s/^# \?//p' packaging/release.sh ;;
--list) exec printf '%s\n' "${steps[@]}" ;;
esac
for step; do
    declare -F "step_$step" >/dev/null || { say "unknown step $step; see packaging/release.sh --list" && exit 2; }
done
check_checkout || exit 2

tests/install.sh --release
# Another build may have replaced the packages since their step.
packaged &>/dev/null || forget packages "${steps_with_packages[@]}"
run_steps "$@"
