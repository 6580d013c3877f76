//! The usage of a process task, from its cgroup of version 1 or 2.

use super::{meter::Sample, processes};
use agent_executor::isolation::Hierarchy;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// Each cgroup has one process that starts its tasks.
const STARTER_THREADS: u64 = 1;

/// The usage of the task with this process. None if the task has no cgroup of its own.
pub(super) fn sample(hierarchy: &Hierarchy, pid: u32) -> Option<Sample> {
    let name = name(&fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?)?;
    read(hierarchy, &name)
}

/// The name of a task's cgroup, such as `launcher-12-34/5`, from the text of `/proc/PID/cgroup`.
fn name(text: &str) -> Option<PathBuf> {
    let (_, rest) = text.lines().find_map(|line| line.rsplit_once("/proffer/launcher-"))?;
    let mut parts = rest.split('/');
    Some(format!("launcher-{}/{}", parts.next()?, parts.next()?).into())
}

fn read(hierarchy: &Hierarchy, name: &Path) -> Option<Sample> {
    let [cpu, memory, pids] = hierarchy.accounts(name);
    let text = |directory: &Path, file| fs::read_to_string(directory.join(file)).ok();
    let number = |directory: &Path, file| text(directory, file)?.trim().parse::<u64>().ok();
    let (cpu, bytes) = match hierarchy {
        Hierarchy::V1 { .. } => {
            (number(&cpu, "cpuacct.usage").map(Duration::from_nanos), number(&memory, "memory.usage_in_bytes")?)
        }
        Hierarchy::V2 { .. } => {
            let micros = text(&cpu, "cpu.stat").and_then(|stat| field(&stat, "usage_usec"));
            (micros.map(Duration::from_micros), number(&memory, "memory.current")?)
        }
    };
    let (stat, threads) = (text(&memory, "memory.stat")?, number(&pids, "pids.current"));
    // In version 1, most tasks are not in a tree that counts CPU time.
    let members = || processes::sum(text(&memory, "cgroup.procs")?.lines().filter_map(|pid| pid.parse().ok()));
    let members = if cpu.is_some() && threads.is_some() { None } else { members() }.unwrap_or_default();
    Some(Sample {
        cpu: cpu.or(members.cpu),
        memory_bytes: Some(without_cache(bytes, |name| field(&stat, name))),
        threads: threads.or(members.threads).map(|threads| threads.saturating_sub(STARTER_THREADS)),
        network: None,
    })
}

/// A cgroup's memory without the part that the kernel can drop. `stat` looks a field of `memory.stat` up.
pub(super) fn without_cache(bytes: u64, stat: impl Fn(&str) -> Option<u64>) -> u64 {
    let amount = |name| stat(name).unwrap_or(0);
    let (kept, droppable) = match stat("total_rss") {
        // Version 1 does not say how much of the kernel's own memory is cache, so all of that is left out.
        Some(rss) => (rss + amount("total_cache"), amount("total_active_file") + amount("total_inactive_file")),
        None => (bytes, amount("active_file") + amount("inactive_file") + amount("slab_reclaimable")),
    };
    kept.saturating_sub(droppable)
}

/// The number after the first word of a line.
pub(super) fn field(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_ascii_whitespace);
    lines.find_map(|mut words| (words.next()? == name).then(|| words.next()?.parse().ok())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "launcher-7-99/3";

    fn write(directory: &Path, files: &[(&str, &str)]) {
        fs::create_dir_all(directory.join(NAME)).unwrap();
        files.iter().for_each(|(file, text)| fs::write(directory.join(NAME).join(file), text).unwrap());
    }

    #[test]
    fn only_the_cgroup_of_a_task_has_a_name() {
        let first = "9:name=systemd:/proffer-executors/x\n4:memory:/proffer/launcher-7-99/3\n0::/\n";
        let second = "0::/system.slice/proffer-tasks.scope/proffer/launcher-7-99/3/inner\n";
        assert_eq!([first, second].map(name), [Some(NAME.into()), Some(NAME.into())]);
        assert_eq!(name("0::/user.slice/session-1.scope\n"), None);
    }

    #[test]
    fn version_2_has_all_counters_in_one_directory() {
        let root = tempfile::tempdir().unwrap();
        let stat = "anon 500\nfile 450\ninactive_file 300\nactive_file 100\nslab_reclaimable 50\n";
        let cpu = ("cpu.stat", "usage_usec 2000000\nuser_usec 1\n");
        write(root.path(), &[cpu, ("memory.current", "1000\n"), ("memory.stat", stat), ("pids.current", "4\n")]);
        let hierarchy = Hierarchy::V2 { root: root.path().into() };
        let expected =
            Sample { cpu: Some(Duration::from_secs(2)), memory_bytes: Some(550), threads: Some(3), network: None };
        assert_eq!(read(&hierarchy, NAME.as_ref()), Some(expected));
        assert_eq!(read(&hierarchy, "launcher-7-99/4".as_ref()), None);
    }

    #[test]
    fn version_1_asks_the_processes_for_missing_counters() {
        let root = tempfile::tempdir().unwrap();
        let [cpu, memory, account] = ["cpu", "memory", "cpuacct"].map(|tree| root.path().join(tree).join("proffer"));
        let stat = ("memory.stat", "total_cache 450\ntotal_rss 500\ntotal_inactive_file 300\ntotal_active_file 100\n");
        write(&memory, &[("memory.usage_in_bytes", "1000\n"), stat, ("cgroup.procs", &std::process::id().to_string())]);
        let hierarchy = Hierarchy::V1 { cpu, memory, pids: None };
        let sample = read(&hierarchy, NAME.as_ref()).unwrap();
        assert!(sample.memory_bytes == Some(550) && sample.cpu.is_some() && sample.threads.is_some(), "{sample:?}");
        write(&account, &[("cpuacct.usage", "7000000000000\n")]);
        assert_eq!(read(&hierarchy, NAME.as_ref()).unwrap().cpu, Some(Duration::from_secs(7000)));
    }
}
