cgroup_versions=(2 1)
