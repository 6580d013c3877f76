//! Writes the limits of a cgroup, as far as its controllers exist.

use super::Hierarchy;
use std::{fs, io, path::Path};

/// The default limit on a task's processes and threads: enough for any honest task, and too few to exhaust a machine's ids.
pub const PIDS_MAX_DEFAULT: u32 = 32_768;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Limits {
    /// Its share of a busy machine, in thousandths of a cpu.
    pub cpus_milli: u64,
    /// Memory and swap together. 0: unlimited.
    pub memory_bytes: u64,
    /// Processes and threads. 0: unlimited.
    pub pids_max: u32,
}

/// The weight of these cpus in version 2. One cpu has the default weight.
#[must_use]
pub fn cpu_weight(milli: u64) -> u64 {
    (milli / 10).clamp(1, 10_000)
}

/// The period in which the kernel counts CPU time against a limit, in microseconds. It is the kernel's default.
pub(crate) const CPU_PERIOD: u64 = 100_000;

/// The CPU time per period for these cpus, within the range that the kernel accepts.
pub(crate) fn cpu_quota(milli: u64) -> u64 {
    milli.saturating_mul(CPU_PERIOD / 1000).clamp(1000, 1 << 40)
}

impl Hierarchy {
    /// Lets the cgroup `name` use at most so many thousandths of a cpu. 0: unlimited.
    pub(crate) fn set_cpu_limit(&self, name: &Path, milli: u64) -> io::Result<()> {
        if !self.has("cpu") {
            return Ok(());
        }
        let cgroup = self.base("cpu").join(name);
        let quota = if milli == 0 { 0 } else { cpu_quota(milli) };
        if matches!(self, Self::V2 { .. }) {
            return fs::write(cgroup.join("cpu.max"), format!("{} {CPU_PERIOD}", text(quota, "max")));
        }
        let file = cgroup.join("cpu.cfs_quota_us");
        match fs::write(&file, text(quota, "-1")) {
            // Version 1 refuses a quota above that of a parent, which limits the task already.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => fs::write(file, "-1"),
            written => written,
        }
    }

    /// Sets the limits of the cgroup `name`.
    ///
    /// # Errors
    /// The cgroup does not exist, or has version 1 and uses more memory than the new limit.
    pub fn set_limits(&self, name: &Path, limits: Limits) -> io::Result<()> {
        let is_unified = matches!(self, Self::V2 { .. });
        let [cpu, memory, pids] =
            ["cpu", "memory", "pids"].map(|controller| self.has(controller).then(|| self.base(controller).join(name)));
        match cpu {
            Some(cpu) if is_unified => fs::write(cpu.join("cpu.weight"), cpu_weight(limits.cpus_milli).to_string())?,
            // One cpu has 1024 shares, as in Mesos and Docker.
            Some(cpu) => fs::write(cpu.join("cpu.shares"), (limits.cpus_milli * 1024 / 1000).max(2).to_string())?,
            None => {}
        }
        if let Some(pids) = pids {
            fs::write(pids.join("pids.max"), text(limits.pids_max.into(), "max"))?;
        }
        match memory {
            Some(memory) if is_unified => limit_unified_memory(&memory, limits.memory_bytes),
            Some(memory) => limit_memory(&memory, limits.memory_bytes),
            None => Ok(()),
        }
    }

    /// Whether the machine has swap that tasks can use beyond their memory limits.
    #[must_use]
    pub fn has_unlimited_swap(&self) -> bool {
        let Self::V2 { root, .. } = self else { return false };
        let has_swap = || fs::read_to_string("/proc/swaps").is_ok_and(|text| text.lines().count() > 1);
        self.has("memory") && !root.join("memory.swap.max").exists() && has_swap()
    }
}

fn limit_unified_memory(cgroup: &Path, bytes: u64) -> io::Result<()> {
    let swap = cgroup.join("memory.swap.max");
    if swap.exists() {
        fs::write(swap, if bytes == 0 { "max" } else { "0" })?;
    }
    fs::write(cgroup.join("memory.max"), text(bytes, "max"))
}

fn limit_memory(cgroup: &Path, bytes: u64) -> io::Result<()> {
    let limit = text(bytes, "-1");
    let with_swap = cgroup.join("memory.memsw.limit_in_bytes");
    if !with_swap.exists() {
        // The kernel does not count swap. With this, it kills at the limit instead of swapping.
        fs::write(cgroup.join("memory.swappiness"), "0")?;
        return fs::write(cgroup.join("memory.limit_in_bytes"), limit);
    }
    // The limit with swap must never be the lower one, so it is raised first or lowered last.
    let is_raised = fs::write(&with_swap, &limit).is_ok();
    fs::write(cgroup.join("memory.limit_in_bytes"), &limit)?;
    if is_raised { Ok(()) } else { fs::write(with_swap, limit) }
}

fn text(limit: u64, unlimited: &str) -> String {
    if limit == 0 { unlimited.to_owned() } else { limit.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { cpus_milli: 500, memory_bytes: 4096, pids_max: 0 };

    #[test]
    fn version_2_forbids_swap_and_skips_missing_controllers() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("memory.swap.max"), "max").unwrap();
        let hierarchy = Hierarchy::V2 { root: root.path().into(), controllers: vec!["memory", "pids"] };
        hierarchy.set_limits(Path::new(""), LIMITS).unwrap();
        let read = |file| fs::read_to_string(root.path().join(file)).unwrap_or_default();
        assert_eq!(["cpu.weight", "memory.max", "memory.swap.max", "pids.max"].map(read), ["", "4096", "0", "max"]);
    }

    #[test]
    fn a_cpu_limit_is_set_and_lifted_in_both_versions() {
        let top = tempfile::tempdir().unwrap();
        let unified = Hierarchy::V2 { root: top.path().into(), controllers: vec!["cpu"] };
        let split = Hierarchy::V1 { mounts: top.path().into(), controllers: vec!["cpu"] };
        for (hierarchy, file, expected) in [
            (unified, "cpu.max", ["150000 100000", "1000 100000", "max 100000"]),
            (split, "cpu.cfs_quota_us", ["150000", "1000", "-1"]),
        ] {
            fs::create_dir_all(hierarchy.base("cpu")).unwrap();
            let written = [1500, 1, 0].map(|milli| {
                hierarchy.set_cpu_limit(Path::new(""), milli).unwrap();
                fs::read_to_string(hierarchy.base("cpu").join(file)).unwrap()
            });
            assert_eq!(written, expected);
        }
    }

    #[test]
    fn version_1_does_not_swap_where_it_cannot_count_swap() {
        let mounts = tempfile::tempdir().unwrap();
        let hierarchy = Hierarchy::V1 { mounts: mounts.path().into(), controllers: vec!["cpu", "memory"] };
        hierarchy.trees().iter().for_each(|tree| fs::create_dir_all(tree).unwrap());
        hierarchy.set_limits(Path::new(""), LIMITS).unwrap();
        let read = |(tree, file)| fs::read_to_string(hierarchy.base(tree).join(file)).unwrap();
        let files = [("cpu", "cpu.shares"), ("memory", "memory.limit_in_bytes"), ("memory", "memory.swappiness")];
        assert_eq!(files.map(read), ["512", "4096", "0"]);
    }
}
