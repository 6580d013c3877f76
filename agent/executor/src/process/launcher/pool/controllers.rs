//! The controllers that only some tasks need: cpuset for exclusive cores, and cpuacct for usage reports.
//!
//! Other tasks stay out of their trees. A task also runs if a controller is missing.

use crate::cgroup::Hierarchy;
use proto_types::metering::core_list;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

const CPUSET: &str = "cpuset";
const CPUACCT: &str = "cpuacct";

/// Removes a cgroup from all trees, unless it still has processes.
pub(crate) fn remove_everywhere(hierarchy: &Hierarchy, name: &Path) {
    if matches!(hierarchy, Hierarchy::V1 { .. }) {
        let _ = fs::remove_dir(hierarchy.device_cgroup(name));
        for controller in [CPUSET, CPUACCT] {
            let _ = fs::remove_dir(hierarchy.base(controller).join(name));
        }
    }
    for tree in hierarchy.trees() {
        let _ = fs::remove_dir(tree.join(name));
    }
}

/// Gives the cgroup `name` a cpuset with these cores, and returns its directory.
pub(crate) fn make_cpuset(hierarchy: &Hierarchy, name: &Path, cores: &[u32]) -> io::Result<PathBuf> {
    let directory = hierarchy.base(CPUSET).join(name);
    for (parent, child) in path_from_base(&directory, name) {
        match hierarchy {
            Hierarchy::V1 { .. } => inherit(parent, child)?,
            Hierarchy::V2 { .. } if child.join("cpuset.cpus").exists() => {}
            Hierarchy::V2 { .. } => fs::write(parent.join("cgroup.subtree_control"), "+cpuset")?,
        }
    }
    set_cores(&directory, cores)?;
    Ok(directory)
}

pub(crate) fn set_cores(directory: &Path, cores: &[u32]) -> io::Result<()> {
    fs::write(directory.join("cpuset.cpus"), core_list(cores))
}

/// Returns the directory that counts the CPU time of the cgroup `name`. Creates it if cpuacct has a tree of its own.
pub(crate) fn make_cpuacct(hierarchy: &Hierarchy, name: &Path) -> io::Result<PathBuf> {
    let cpu = hierarchy.base("cpu").join(name);
    if matches!(hierarchy, Hierarchy::V2 { .. }) || cpu.join("cpuacct.usage").exists() {
        return Ok(cpu);
    }
    let base = hierarchy.base(CPUACCT);
    // Fails if the controller is not mounted.
    fs::metadata(base.with_file_name("cpuacct.usage"))?;
    fs::create_dir_all(base.join(name))?;
    Ok(base.join(name))
}

/// Each directory from Proffer's base directory down to the cgroup `name`, after its parent.
fn path_from_base<'a>(directory: &'a Path, name: &Path) -> Vec<(&'a Path, &'a Path)> {
    let steps = directory.ancestors().skip(1).zip(directory.ancestors());
    let mut steps: Vec<_> = steps.take(name.components().count() + 1).collect();
    steps.reverse();
    steps
}

/// Creates a version 1 cpuset, which accepts no process until it has cores and memory nodes.
fn inherit(parent: &Path, child: &Path) -> io::Result<()> {
    for file in ["cpuset.cpus", "cpuset.mems"] {
        let all = fs::read(parent.join(file))?;
        fs::create_dir_all(child)?;
        fs::write(child.join(file), all)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_enables_cpusets_on_every_level() {
        let top = tempfile::tempdir().unwrap();
        let root = top.path().join("proffer");
        let name = Path::new("launcher/1");
        fs::create_dir_all(root.join(name)).unwrap();
        let cpuset = make_cpuset(&Hierarchy::V2 { root, controllers: vec!["cpu"] }, name, &[2, 3]).unwrap();
        assert_eq!(fs::read_to_string(cpuset.join("cpuset.cpus")).unwrap(), "2,3");
        for level in ["", "proffer", "proffer/launcher"] {
            assert_eq!(fs::read_to_string(top.path().join(level).join("cgroup.subtree_control")).unwrap(), "+cpuset");
        }
    }

    #[test]
    fn nothing_is_created_for_missing_controllers() {
        let top = tempfile::tempdir().unwrap();
        let hierarchy = Hierarchy::V1 { mounts: top.path().into(), controllers: vec!["cpu"] };
        let name = Path::new("launcher/1");
        assert!(make_cpuset(&hierarchy, name, &[0]).is_err() && make_cpuacct(&hierarchy, name).is_err());
        assert_eq!(fs::read_dir(top.path()).unwrap().count(), 0);
    }
}
