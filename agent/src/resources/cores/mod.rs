//! The cores that an agent assigns to tasks. A core is a logical processor, as the kernel numbers them.

mod claim;

pub(crate) use claim::Claim;

use nix::{
    sched::{CpuSet, sched_getaffinity},
    unistd::Pid,
};
use std::{collections::BTreeSet, fs, path::Path};

const TOPOLOGY: &str = "/sys/devices/system/cpu";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CoreListError {
    #[error("{0:?} is not a list of cores; write for example 0-3,8 or none")]
    Syntax(String),
    #[error("this machine has no core {core}; choose from {online}")]
    Offline { core: u32, online: String },
}

/// The cores that this process may use. Cores of one NUMA node, and hyperthreads of one physical core, are adjacent.
#[must_use]
pub fn detected() -> Vec<u32> {
    let Ok(allowed) = sched_getaffinity(Pid::from_raw(0)) else { return Vec::new() };
    let cores = (0..CpuSet::count()).filter(|core| allowed.is_set(*core).unwrap_or(false));
    ordered(cores.filter_map(|core| u32::try_from(core).ok()).collect(), Path::new(TOPOLOGY))
}

/// The cores that `--cores` names, ordered like detected ones. Fails if the list is invalid or a core is not online.
pub(crate) fn named(list: &str) -> Result<Vec<u32>, CoreListError> {
    named_in(list, Path::new(TOPOLOGY))
}

fn named_in(list: &str, topology: &Path) -> Result<Vec<u32>, CoreListError> {
    if list == "none" {
        return Ok(Vec::new());
    }
    let cores = parse(list).ok_or_else(|| CoreListError::Syntax(list.to_owned()))?;
    let online = fs::read_to_string(topology.join("online")).unwrap_or_default();
    if let Some(core) = parse(&online).and_then(|online| cores.difference(&online).next().copied()) {
        return Err(CoreListError::Offline { core, online: online.trim().to_owned() });
    }
    Ok(ordered(cores, topology))
}

/// Parses the kernel's list format, such as `0-3,8`.
fn parse(list: &str) -> Option<BTreeSet<u32>> {
    let number = |text: &str| text.trim().parse::<u16>().ok().map(u32::from);
    let mut cores = BTreeSet::new();
    for part in list.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let range = number(first)?..=number(last)?;
        if range.is_empty() {
            return None;
        }
        cores.extend(range);
    }
    Some(cores)
}

fn ordered(cores: BTreeSet<u32>, topology: &Path) -> Vec<u32> {
    let mut cores = Vec::from_iter(cores);
    cores.sort_by_cached_key(|core| {
        let directory = topology.join(format!("cpu{core}"));
        let mut entries = fs::read_dir(&directory).into_iter().flatten().flatten();
        let node = entries.find_map(|entry| entry.file_name().to_str()?.strip_prefix("node")?.parse::<u32>().ok());
        let siblings = fs::read_to_string(directory.join("topology/thread_siblings_list")).unwrap_or_default();
        (node, parse(&siblings))
    });
    cores
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_cores_are_checked_and_ordered_by_node_and_physical_core() {
        let topology = tempfile::tempdir().unwrap();
        fs::write(topology.path().join("online"), "0-7\n").unwrap();
        for core in 0..8 {
            let directory = topology.path().join(format!("cpu{core}"));
            fs::create_dir_all(directory.join(format!("node{}", core % 2))).unwrap();
            fs::create_dir(directory.join("topology")).unwrap();
            let siblings = format!("{},{}\n", core % 4, core % 4 + 4);
            fs::write(directory.join("topology/thread_siblings_list"), siblings).unwrap();
        }
        let named = |list: &str| named_in(list, topology.path());
        assert_eq!(named("7,0-6,3"), Ok(vec![0, 4, 2, 6, 1, 5, 3, 7]));
        assert_eq!(named("none"), Ok(Vec::new()));
        assert_eq!(named("6-9").unwrap_err().to_string(), "this machine has no core 8; choose from 0-7");
        for wrong in ["", "a", "3-1", "1,", "0-4000000000"] {
            assert!(named(wrong).unwrap_err().to_string().contains("not a list"), "{wrong}");
        }
    }
}
