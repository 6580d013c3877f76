//! Reads the limits of the agent's own cgroups. A container or a systemd unit may have less memory and processor time
//! than the machine.

use agent_executor::cgroup::mounts::Tree;
use std::{fs, path::Path};

/// The memory in bytes; none: no group limits it.
pub(crate) fn memory_bytes() -> Option<u64> {
    least(memory_of)
}

/// The processors in thousandths; none: no group limits them.
pub(crate) fn cpus_milli() -> Option<u64> {
    least(cpus_of)
}

/// The least that any group allows, the agent's own or one above it.
fn least(allowed: impl Fn(&Tree, &Path) -> Option<u64>) -> Option<u64> {
    let of_tree = |tree: &Tree| tree.levels().filter_map(|group| allowed(tree, &group)).min();
    Tree::all().iter().filter_map(of_tree).min()
}

fn memory_of(tree: &Tree, group: &Path) -> Option<u64> {
    if tree.is_unified() { number(group, "memory.max") } else { number(group, "memory.limit_in_bytes") }
}

fn cpus_of(tree: &Tree, group: &Path) -> Option<u64> {
    let (quota, period) = if tree.is_unified() {
        let text = fs::read_to_string(group.join("cpu.max")).ok()?;
        let (quota, period) = text.trim().split_once(' ')?;
        (quota.parse().ok()?, period.parse().ok()?)
    } else {
        (number(group, "cpu.cfs_quota_us")?, number(group, "cpu.cfs_period_us")?)
    };
    // The kernel takes no quota of nothing.
    u64::checked_div(quota * 1000, period).map(|milli| milli.max(1))
}

/// The number in a file; none if there is no such file, or it says that there is no limit: `max` or `-1`.
fn number(group: &Path, file: &str) -> Option<u64> {
    fs::read_to_string(group.join(file)).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_limit_on_the_way_up_counts() {
        let top = tempfile::tempdir().unwrap();
        let own = top.path().join("box/agent");
        fs::create_dir_all(&own).unwrap();
        let write = |group: &str, file: &str, text: &str| fs::write(top.path().join(group).join(file), text).unwrap();
        for (group, memory, cpu) in [
            ("", "max\n", "max 100000\n"),
            ("box", "1073741824\n", "150000 100000\n"),
            ("box/agent", "max\n", "max 100000\n"),
        ] {
            write(group, "memory.max", memory);
            write(group, "cpu.max", cpu);
        }
        write("box", "memory.limit_in_bytes", "536870912\n");
        write("box", "cpu.cfs_quota_us", "50000\n");
        write("box", "cpu.cfs_period_us", "100000\n");
        write("box/agent", "cpu.cfs_quota_us", "-1\n");
        write("box/agent", "cpu.cfs_period_us", "100000\n");
        let least = |tree: &Tree, allowed: fn(&Tree, &Path) -> Option<u64>| {
            tree.levels().filter_map(|group| allowed(tree, &group)).min()
        };
        let unified = Tree::at("", top.path(), "box/agent");
        assert_eq!((least(&unified, memory_of), least(&unified, cpus_of)), (Some(1 << 30), Some(1500)));
        let cpu = Tree::at("cpu,cpuacct", top.path(), "box/agent");
        assert_eq!(least(&cpu, cpus_of), Some(500));
        assert_eq!(least(&Tree::at("memory", top.path(), "box/agent"), memory_of), Some(1 << 29));
    }
}
