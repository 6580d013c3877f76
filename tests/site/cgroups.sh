# The site's cgroups. Without its own, one machine's systemd would manage the units of the others.
# SITE/cgroups lists the site's group in each tree. The last is that of version 2, which can freeze and kill.
# shellcheck shell=bash

unified=/sys/fs/cgroup/unified
[ -d $unified ] || unified=/sys/fs/cgroup

# Prints the directories of a process's groups.
cgroups_of() {
    local controllers path
    while IFS=: read -r _ controllers path; do
        if [ -n "$controllers" ]; then echo "/sys/fs/cgroup/${controllers#name=}$path"; else echo "$unified$path"; fi
    done <"/proc/$1/cgroup"
}

# Creates the groups that the input lists.
create_cgroups() {
    local group file
    while read -r group; do
        mkdir "$group"
        [[ $group = /sys/fs/cgroup/cpuset/* ]] || continue
        for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
    done
}

# Moves this shell into the groups that the input lists.
join_cgroups() {
    local group
    while read -r group; do echo 0 >"$group/cgroup.procs"; done
}

create_site_cgroups() {
    local group
    # In version 2, a group with processes cannot pass its controllers on, so the site's is at the top.
    cgroups_of $$ | sed "\$c $unified" | sed "s|/*\$|/proffer-site-$$|" >"$SITE/cgroups"
    create_cgroups <"$SITE/cgroups"
    sed 's/\</+/g' "$(unified_cgroup .)/cgroup.controllers" >"$(unified_cgroup .)/cgroup.subtree_control"
    # By default, all machines together would get the CPU time of one process beside them.
    while read -r group; do
        [ ! -e "$group/cpu.shares" ] || echo 10240 >"$group/cpu.shares"
        [ ! -e "$group/cpu.weight" ] || echo 1000 >"$group/cpu.weight"
    done <"$SITE/cgroups"
}

# Prints the groups of this name below the site's.
cgroups_named() {
    sed "s|\$|/$1|" "$SITE/cgroups"
}

unified_cgroup() {
    cgroups_named "$1" | tail -n 1
}

enter_new_cgroups() {
    create_cgroups < <(cgroups_named "$1")
    join_cgroups < <(cgroups_named "$1")
}

# Kills the processes of these groups, and removes the groups. It fails until all processes have ended.
remove_cgroups() {
    local group
    [ ! -d "${!#}" ] || echo 1 >"${!#}/cgroup.kill"
    for group in "$@"; do
        [ ! -d "$group" ] || find "$group" -depth -type d -delete || return
    done
}
