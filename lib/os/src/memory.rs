//! The kernel's figures about memory: the use of a process, and the kills in a cgroup of version 1 or 2.

use std::{
    fs,
    path::{Path, PathBuf},
};

const CGROUPS: &str = "/sys/fs/cgroup";

/// The part of a path that only the cgroups of process tasks have.
const OF_TASK: &str = "/proffer/launcher-";

/// The kernel charges several pages at once, so a peak can stay this far below the limit that it has reached.
const CHARGE_BYTES_MAX: u64 = 256 << 10;

/// The processes of a cgroup that the kernel has killed for lack of memory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OomKills {
    /// Their number. It includes those that were killed because the machine was full.
    pub count: u64,
    /// How often the cgroup was at its own limit.
    pub limit_hits: u64,
}

impl OomKills {
    /// The counters in this directory. They are 0 if it has none.
    #[must_use]
    pub fn read(cgroup: &Path) -> Self {
        let read = |file: &str| fs::read_to_string(cgroup.join(file)).ok();
        if let Some(events) = read("memory.events") {
            let [count, limit_hits] = ["oom_kill", "oom"].map(|name| field(&events, name).unwrap_or(0));
            return Self { count, limit_hits };
        }
        let count = read("memory.oom_control").and_then(|text| field(&text, "oom_kill")).unwrap_or(0);
        if count == 0 {
            return Self::default();
        }
        // Version 1 has no counter `oom`. These also count the times when dropping cache was enough.
        let number = |file: &str| read(file)?.trim().parse::<u64>().ok();
        let failures: u64 = ["memory.failcnt", "memory.memsw.failcnt"].into_iter().filter_map(number).sum();
        // Linux 6.18 no longer counts for the limit with swap, which is the one that a task reaches first.
        let peak_and_limit = number("memory.max_usage_in_bytes").zip(number("memory.limit_in_bytes"));
        let has_reached_limit = peak_and_limit.is_some_and(|(peak, limit)| peak + CHARGE_BYTES_MAX >= limit);
        Self { count, limit_hits: failures + if has_reached_limit { count } else { 0 } }
    }

    #[must_use]
    pub const fn since(self, before: Self) -> Self {
        Self {
            count: self.count.saturating_sub(before.count),
            limit_hits: self.limit_hits.saturating_sub(before.limit_hits),
        }
    }

    /// Whether processes were killed although the cgroup never reached its limit.
    #[must_use]
    pub const fn is_machine_full(self) -> bool {
        self.count > 0 && self.limit_hits == 0
    }
}

/// The top of the tree with the memory controller.
#[must_use]
pub fn tree() -> PathBuf {
    let root = Path::new(CGROUPS);
    if root.join("cgroup.controllers").exists() { root.to_owned() } else { root.join("memory") }
}

/// The memory cgroup of the process task that this process belongs to. None if the task has no cgroup.
#[must_use]
pub fn task_cgroup(pid: u32) -> Option<PathBuf> {
    let text = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let line = text.lines().find(|line| line.contains(OF_TASK))?;
    // The homes of version 1 are at the top of what is mounted, which may not be the top of the tree.
    let path = line.strip_prefix("0::").or_else(|| line.get(line.rfind(OF_TASK)?..))?;
    Some(tree().join(path.trim_start_matches('/')))
}

/// The memory cgroup of a container, wherever its engine has put it. None if the process is not in that container.
#[must_use]
pub fn cgroup_in_container(pid: u32, container_id: &str) -> Option<PathBuf> {
    let text = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    Some(tree().join(container_path(&text, container_id)?)).filter(|cgroup| cgroup.is_dir())
}

/// The container's own cgroup in the text of `/proc/PID/cgroup`, relative to the tree. The process may be further down.
fn container_path<'a>(text: &'a str, container_id: &str) -> Option<&'a Path> {
    let of_version_1 = text.lines().find_map(|line| Some(line.split_once(":memory:/")?.1));
    let path = of_version_1.or_else(|| text.lines().find_map(|line| line.strip_prefix("0::/")))?;
    let is_own = |cgroup: &&Path| cgroup.file_name().is_some_and(|name| name.to_string_lossy().contains(container_id));
    Path::new(path).ancestors().find(is_own)
}

/// A cgroup's memory without the part that the kernel can drop. `stat` looks a field of `memory.stat` up.
pub fn without_cache(bytes: u64, stat: impl Fn(&str) -> Option<u64>) -> u64 {
    let amount = |name| stat(name).unwrap_or(0);
    let (kept, droppable) = match stat("total_rss") {
        // Version 1 does not say how much of the kernel's own memory is cache, so all of that is left out.
        Some(rss) => (rss + amount("total_cache"), amount("total_active_file") + amount("total_inactive_file")),
        None => (bytes, amount("active_file") + amount("inactive_file") + amount("slab_reclaimable")),
    };
    kept.saturating_sub(droppable)
}

/// A process's share of the memory that is not file cache, in bytes. Processes that share a page get a part of it each.
#[must_use]
pub fn process_bytes(pid: u32) -> Option<u64> {
    let sum = |file: &str, names: [&str; 2]| {
        let text = String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}")).ok()?).into_owned();
        Some((field(&text, names[0])? + field(&text, names[1])?) * 1024)
    };
    // The shares are unknown before Linux 5.3, and for processes that may not be traced.
    sum("smaps_rollup", ["Pss_Anon:", "Pss_Shmem:"]).or_else(|| sum("status", ["RssAnon:", "RssShmem:"]))
}

/// The number in the line that begins with this word.
#[must_use]
pub fn field(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_ascii_whitespace);
    lines.find_map(|mut words| (words.next()? == name).then(|| words.next()?.parse().ok())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kills(files: &[(&str, &str)]) -> (u64, bool) {
        let cgroup = tempfile::tempdir().unwrap();
        files.iter().for_each(|(file, text)| fs::write(cgroup.path().join(file), text).unwrap());
        let kills = OomKills::read(cgroup.path());
        (kills.count, kills.is_machine_full())
    }

    #[test]
    fn a_container_is_found_in_both_versions_of_cgroups() {
        for (text, expected) in [
            ("5:cpu:/other\n4:memory:/docker/c0ffee\n0::/\n", Some("docker/c0ffee")),
            ("0::/user.slice/libpod-c0ffee.scope/container\n", Some("user.slice/libpod-c0ffee.scope")),
            ("0::/system.slice/cron.service\n", None),
        ] {
            assert_eq!(container_path(text, "c0ffee"), expected.map(Path::new));
        }
    }

    #[test]
    fn a_full_machine_is_told_from_a_reached_limit() {
        assert_eq!(kills(&[("memory.events", "max 40\noom 1\noom_kill 2\n")]), (2, false));
        assert_eq!(kills(&[("memory.events", "max 40\noom 0\noom_kill 1\n")]), (1, true));
        let control = ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n");
        assert_eq!(kills(&[control, ("memory.failcnt", "0\n"), ("memory.memsw.failcnt", "9\n")]), (1, false));
        assert_eq!(kills(&[control, ("memory.failcnt", "0\n")]), (1, true));
        let limit = ("memory.limit_in_bytes", "67108864\n");
        assert_eq!(kills(&[control, limit, ("memory.max_usage_in_bytes", "67108864\n")]), (1, false));
        assert_eq!(kills(&[control, limit, ("memory.max_usage_in_bytes", "60000000\n")]), (1, true));
        assert_eq!(kills(&[]), (0, false));
    }
}
