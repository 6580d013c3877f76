//! The usage of a process task, from its cgroup of version 1 or 2.

use super::{meter::Sample, processes};
use agent_executor::cgroup::Hierarchy;
use proffer_os::memory::field;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

/// Each cgroup has one process that starts its tasks.
const FORK_SERVER_THREADS: u64 = 1;

/// The usage of the task with this process. None if the task has no cgroup of its own.
pub(super) fn sample(hierarchy: &Hierarchy, pid: u32) -> Option<Sample> {
    let name = name(&fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?)?;
    read(hierarchy, &name)
}

/// The name of a task's cgroup from the text of `/proc/PID/cgroup`: `launcher-12-34-5`, or `launcher-12-34/5` if its
/// launcher has version 0.2.
fn name(text: &str) -> Option<PathBuf> {
    let (_, rest) = text.lines().find_map(|line| line.rsplit_once("/proffer/launcher-"))?;
    let mut parts = rest.split('/');
    let name = PathBuf::from(format!("launcher-{}", parts.next()?));
    let is_flat = name.to_str()?.matches('-').count() > 2;
    Some(if is_flat { name } else { name.join(parts.next()?) })
}

fn read(hierarchy: &Hierarchy, name: &Path) -> Option<Sample> {
    // Where cpuacct shares the tree of cpu, its name is a link to that tree.
    let [cpu, memory, pids] = ["cpuacct", "memory", "pids"].map(|controller| hierarchy.base(controller).join(name));
    let text = |directory: &Path, file| fs::read_to_string(directory.join(file)).ok();
    let number = |directory: &Path, file| text(directory, file)?.trim().parse::<u64>().ok();
    let (memory_bytes, _) = hierarchy.memory_bytes(name)?;
    let cpu = match hierarchy {
        Hierarchy::V1 { .. } => number(&cpu, "cpuacct.usage").map(Duration::from_nanos),
        Hierarchy::V2 { .. } => {
            text(&cpu, "cpu.stat").and_then(|stat| field(&stat, "usage_usec")).map(Duration::from_micros)
        }
    };
    let threads = number(&pids, "pids.current");
    // In version 1, most tasks are not in a tree that counts CPU time.
    let members = || processes::sum(text(&memory, "cgroup.procs")?.lines().filter_map(|pid| pid.parse().ok()));
    let members = if cpu.is_some() && threads.is_some() { None } else { members() }.unwrap_or_default();
    Some(Sample {
        cpu: cpu.or(members.cpu),
        memory_bytes: Some(memory_bytes),
        threads: threads.or(members.threads).map(|threads| threads.saturating_sub(FORK_SERVER_THREADS)),
        network: None,
    })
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
        assert_eq!(name("0::/proffer/launcher-7-99-3/inner\n"), Some("launcher-7-99-3".into()));
        assert_eq!(name("0::/user.slice/session-1.scope\n"), None);
    }

    #[test]
    fn version_2_has_all_counters_in_one_directory() {
        let root = tempfile::tempdir().unwrap();
        let stat = "anon 500\nfile 450\ninactive_file 300\nactive_file 100\nslab_reclaimable 50\n";
        let cpu = ("cpu.stat", "usage_usec 2000000\nuser_usec 1\n");
        write(root.path(), &[cpu, ("memory.current", "1000\n"), ("memory.stat", stat), ("pids.current", "4\n")]);
        let hierarchy = Hierarchy::V2 { root: root.path().into(), controllers: vec!["memory"] };
        let expected =
            Sample { cpu: Some(Duration::from_secs(2)), memory_bytes: Some(550), threads: Some(3), network: None };
        assert_eq!(read(&hierarchy, NAME.as_ref()), Some(expected));
        assert_eq!(read(&hierarchy, "launcher-7-99/4".as_ref()), None);
    }

    #[test]
    fn version_1_asks_the_processes_for_missing_counters() {
        let root = tempfile::tempdir().unwrap();
        let [memory, account] = ["memory", "cpuacct"].map(|tree| root.path().join(tree).join("proffer"));
        let stat = ("memory.stat", "total_cache 450\ntotal_rss 500\ntotal_inactive_file 300\ntotal_active_file 100\n");
        write(&memory, &[("memory.usage_in_bytes", "1000\n"), stat, ("cgroup.procs", &std::process::id().to_string())]);
        let hierarchy = Hierarchy::V1 { mounts: root.path().into(), controllers: vec!["memory"] };
        let sample = read(&hierarchy, NAME.as_ref()).unwrap();
        assert!(sample.memory_bytes == Some(550) && sample.cpu.is_some() && sample.threads.is_some(), "{sample:?}");
        write(&account, &[("cpuacct.usage", "7000000000000\n")]);
        assert_eq!(read(&hierarchy, NAME.as_ref()).unwrap().cpu, Some(Duration::from_secs(7000)));
    }
}
