# shellcheck shell=bash
need docker.io:/usr/sbin/dockerd
for program in docker dockerd docker-init containerd containerd-shim-runc-v2 runc; do
    add_libraries_of "$(command -v "$program")"
    cp --dereference "$(command -v "$program")" bin/
done
# shellcheck disable=SC2034
cgroup_versions=(2 1)
