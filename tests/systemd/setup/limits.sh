# shellcheck shell=bash disable=SC2034,SC2154
cgroup_versions=(2 1)
sample=$(dirname "$proffer")/custom-executor
if [ ! -e "$sample" ]; then
    (cd "$here" && cargo build --quiet --package custom-executor)
    sample=${CARGO_TARGET_DIR:-$here/../../target}/debug/custom-executor
fi
add_libraries_of "$sample"
strip -o bin/custom-executor "$sample"
