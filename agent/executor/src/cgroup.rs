//! Cgroups, version 1 and 2: where they are made, and which files mean what.

use crate::trees::Tree;
use nix::errno::Errno;
use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

/// The mount point of cgroups.
pub const CGROUPS: &str = "/sys/fs/cgroup";

/// The unit that systemd delegates to agents that run as root.
pub const SCOPE: &str = "proffer-tasks.scope";

/// The slice of that unit.
pub const SLICE: &str = "system.slice";

/// The directory below each root in which Proffer's cgroups lie.
const HOME: &str = "proffer";

/// The cgroup beside it for the processes that were in the one above.
pub const OTHERS: &str = "proffer-others";

/// Tries to move all processes out of a cgroup, in which they may start others meanwhile.
const MOVES_MAX: usize = 16;

/// Where cgroups are made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hierarchy {
    /// Version 1: a tree for each controller.
    V1 {
        /// The processor's.
        cpu: PathBuf,
        /// The memory's.
        memory: PathBuf,
        /// That of the number of processes; none: the kernel has it not.
        pids: Option<PathBuf>,
    },
    /// Version 2: one tree.
    V2 {
        /// Its root.
        root: PathBuf,
    },
}

impl Hierarchy {
    /// Finds the mounted trees below `root`, and tries whether cgroups may be made there.
    ///
    /// # Errors
    /// Why not, for people.
    pub fn find(root: &Path) -> Result<Self, String> {
        if root.join("cgroup.controllers").exists() {
            let tree = Tree::all().iter().find(|tree| tree.is_unified() && tree.mount() == root);
            return Self::find_unified(root, tree.map_or(Path::new(""), Tree::own));
        }
        let tree = |name: &str| root.join(name).is_dir().then(|| root.join(name).join(HOME));
        let (Some(cpu), Some(memory)) = (tree("cpu"), tree("memory")) else {
            return Err(format!("no cpu and memory controllers are mounted at {}", root.display()));
        };
        let found = Self::V1 { cpu, memory, pids: tree("pids") };
        found.prepare().map_err(|error| error.to_string())?;
        Ok(found)
    }

    /// The home in systemd's scope for tasks, or else as far up as this process may make it, where no supervisor ends it. For
    /// other users than root, that is the unit of their session, or that of the agent if it says `Delegate=yes`.
    fn find_unified(root: &Path, own: &Path) -> Result<Self, String> {
        let mut denied = None;
        let places: Vec<&Path> = own.ancestors().collect();
        for place in scope_in(root).into_iter().chain(places.into_iter().rev().map(|place| root.join(place))) {
            let found = Self::V2 { root: place.join(HOME) };
            match found.prepare() {
                Ok(()) => return Ok(found),
                Err(error) => denied = denied.or(Some(error)),
            }
        }
        Err(denied.map(|error| error.to_string()).unwrap_or_default())
    }

    /// Makes the home of all of Proffer's cgroups, and tries the permission with one of its own.
    fn prepare(&self) -> io::Result<()> {
        for tree in self.trees() {
            fs::create_dir_all(tree)?;
            let probe = tree.join(format!("probe-{}", std::process::id()));
            fs::create_dir(&probe)?;
            fs::remove_dir(&probe)?;
        }
        if let Self::V2 { root } = self {
            let opened = root.parent().map_or(Ok(()), open_for_home).and_then(|()| delegate(root));
            // Without controllers it is of no use.
            return opened.inspect_err(|_| drop(fs::remove_dir(root)));
        }
        Ok(())
    }

    /// The name under which an earlier launcher's directory is found. It is an absolute path if that launcher started before
    /// systemd's scope existed.
    pub(crate) fn earlier(&self, name: &str) -> PathBuf {
        let Self::V2 { root } = self else { return name.into() };
        let mut above = root.ancestors().skip(2).map(|place| place.join(HOME).join(name));
        above.find(|home| home.is_dir()).unwrap_or_else(|| name.into())
    }

    /// The trees in which each cgroup has a directory.
    pub(crate) fn trees(&self) -> Vec<&Path> {
        match self {
            Self::V1 { cpu, memory, pids } => {
                [Some(cpu), Some(memory), pids.as_ref()].into_iter().flatten().map(PathBuf::as_path).collect()
            }
            Self::V2 { root } => vec![root],
        }
    }

    /// Lets the children of a directory below the home have the controllers; version 1 does so by itself.
    pub(crate) fn open_for_children(&self, name: &Path) -> io::Result<()> {
        match self {
            Self::V1 { .. } => Ok(()),
            Self::V2 { root } => delegate(&root.join(name)),
        }
    }

    /// The file and text that give a cgroup its share of processors.
    pub(crate) fn cpu_share(&self, name: &Path, milli: u64) -> (PathBuf, String) {
        match self {
            // 1024 is one processor, as Mesos and Docker have it; the kernel takes no less than 2.
            Self::V1 { cpu, .. } => (cpu.join(name).join("cpu.shares"), (milli * 1024 / 1000).max(2).to_string()),
            // 100 is the default weight; the range is 1 to 10000.
            Self::V2 { root } => (root.join(name).join("cpu.weight"), (milli / 10).clamp(1, 10_000).to_string()),
        }
    }

    /// The file and text that limit a cgroup's memory; 0: no limit.
    pub(crate) fn memory_limit(&self, name: &Path, bytes: u64) -> (PathBuf, String) {
        match (self, bytes) {
            (Self::V1 { memory, .. }, 0) => (memory.join(name).join("memory.limit_in_bytes"), "-1".to_owned()),
            (Self::V1 { memory, .. }, _) => (memory.join(name).join("memory.limit_in_bytes"), bytes.to_string()),
            (Self::V2 { root }, 0) => (root.join(name).join("memory.max"), "max".to_owned()),
            (Self::V2 { root }, _) => (root.join(name).join("memory.max"), bytes.to_string()),
        }
    }

    /// The file and text that limit a cgroup's number of processes and threads; 0: no limit. None: the kernel limits none.
    pub(crate) fn pids_limit(&self, name: &Path, most: u32) -> Option<(PathBuf, String)> {
        let text = if most == 0 { "max".to_owned() } else { most.to_string() };
        let tree = match self {
            Self::V1 { pids, .. } => pids.as_ref()?,
            Self::V2 { root } => root,
        };
        Some((tree.join(name).join("pids.max"), text))
    }

    /// The file with the memory that a cgroup uses, in bytes.
    pub(crate) fn memory_usage(&self, name: &Path) -> PathBuf {
        match self {
            Self::V1 { memory, .. } => memory.join(name).join("memory.usage_in_bytes"),
            Self::V2 { root } => root.join(name).join("memory.current"),
        }
    }

    /// The file that says what the memory is used for.
    pub(crate) fn memory_stat(&self, name: &Path) -> PathBuf {
        match self {
            Self::V1 { memory, .. } => memory.join(name).join("memory.stat"),
            Self::V2 { root } => root.join(name).join("memory.stat"),
        }
    }

    /// The directories that count a cgroup's CPU time, memory and threads. Some may not exist.
    #[must_use]
    pub fn accounts(&self, name: &Path) -> [PathBuf; 3] {
        match self {
            Self::V1 { cpu, memory, pids } => [
                // Where cpuacct shares the tree of cpu, its name is a link to that tree.
                cpu.parent().unwrap_or(cpu).with_file_name("cpuacct").join(HOME).join(name),
                memory.join(name),
                pids.as_ref().unwrap_or(memory).join(name),
            ],
            Self::V2 { root } => [root; 3].map(|root| root.join(name)),
        }
    }

    /// The file that counts processes killed for want of memory, as `oom_kill N`.
    pub(crate) fn oom_kills(&self, name: &Path) -> PathBuf {
        match self {
            Self::V1 { memory, .. } => memory.join(name).join("memory.oom_control"),
            Self::V2 { root } => root.join(name).join("memory.events"),
        }
    }
}

/// The directory of systemd's scope for tasks in the tree at `root`, if the scope exists.
#[must_use]
pub fn scope_in(root: &Path) -> Option<PathBuf> {
    Some(root.join(SLICE).join(SCOPE)).filter(|scope| scope.is_dir())
}

/// Lets the children of the cgroup above the home have the controllers. The kernel refuses that while the cgroup itself has
/// processes, as the topmost one of a container and the unit of a service do. They go into a cgroup beside the home then.
fn open_for_home(above: &Path) -> io::Result<()> {
    let mut opened = delegate(above);
    for _ in 0..MOVES_MAX {
        if opened.as_ref().map_err(io::Error::raw_os_error) != Err(Some(Errno::EBUSY as i32)) {
            break;
        }
        move_processes(above, &above.join(OTHERS))?;
        opened = delegate(above);
    }
    opened
}

/// Moves all processes of one cgroup to another. Processes that they start at the same moment may stay.
fn move_processes(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for pid in fs::read_to_string(from.join("cgroup.procs"))?.lines().filter(|pid| *pid != "0") {
        match fs::write(to.join("cgroup.procs"), pid) {
            // It has ended.
            Err(error) if error.raw_os_error() == Some(Errno::ESRCH as i32) => {}
            moved => moved?,
        }
    }
    Ok(())
}

/// Lets the children of a version 2 cgroup have the controllers.
fn delegate(directory: &Path) -> io::Result<()> {
    fs::write(directory.join("cgroup.subtree_control"), "+cpu +memory +pids")
}

impl fmt::Display for Hierarchy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::V1 { pids: Some(_), .. } => f.write_str("cgroups v1: cpu, memory, pids"),
            Self::V1 { pids: None, .. } => f.write_str("cgroups v1: cpu, memory"),
            Self::V2 { .. } => f.write_str("cgroups v2: cpu, memory, pids"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_has_its_own_files_and_scales() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        fs::write(root.join("cgroup.controllers"), "cpu memory pids").unwrap();
        let hierarchy = Hierarchy::find(root).unwrap();
        let name = Path::new("x");
        assert_eq!(hierarchy, Hierarchy::V2 { root: root.join("proffer") });
        assert_eq!(fs::read_to_string(root.join("cgroup.subtree_control")).unwrap(), "+cpu +memory +pids");
        assert_eq!(hierarchy.cpu_share(name, 1000).1, "100");
        assert_eq!(hierarchy.memory_limit(name, 0).1, "max");
        assert!(hierarchy.oom_kills(name).ends_with("proffer/x/memory.events"));
    }

    #[test]
    fn processes_make_way_for_controllers() {
        let directory = tempfile::tempdir().unwrap();
        let (from, to) = (directory.path(), directory.path().join(OTHERS));
        fs::write(from.join("cgroup.procs"), "0\n12\n").unwrap();
        move_processes(from, &to).unwrap();
        assert_eq!(fs::read_to_string(to.join("cgroup.procs")).unwrap(), "12");
    }

    #[test]
    fn the_home_is_where_the_agent_may_make_it() {
        let directory = tempfile::tempdir().unwrap();
        let user = directory.path().join("user.slice/user@1000.service");
        fs::create_dir_all(user.join("agent.service")).unwrap();
        // Root may write everywhere, but even root cannot make a directory in place of a file.
        fs::write(directory.path().join(HOME), "").unwrap();
        fs::write(directory.path().join("user.slice").join(HOME), "").unwrap();
        let own = Path::new("user.slice/user@1000.service/agent.service");
        assert_eq!(Hierarchy::find_unified(directory.path(), own), Ok(Hierarchy::V2 { root: user.join(HOME) }));
        assert_eq!(fs::read_to_string(user.join("cgroup.subtree_control")).unwrap(), "+cpu +memory +pids");
    }

    #[test]
    fn the_scope_of_systemd_is_preferred_and_groups_from_before_are_found() {
        let directory = tempfile::tempdir().unwrap();
        let (scope, before) = (directory.path().join(SLICE).join(SCOPE), directory.path().join("proffer/launcher-1"));
        fs::create_dir_all(&scope).unwrap();
        fs::create_dir_all(&before).unwrap();
        let hierarchy = Hierarchy::find_unified(directory.path(), Path::new("system.slice/agent.service")).unwrap();
        assert_eq!(hierarchy, Hierarchy::V2 { root: scope.join(HOME) });
        assert!(!directory.path().join("cgroup.subtree_control").exists(), "the top belongs to systemd");
        assert_eq!(hierarchy.earlier("launcher-1"), before);
        assert_eq!(hierarchy.earlier("launcher-2"), Path::new("launcher-2"));
    }

    #[test]
    fn version_1_has_a_tree_for_each_controller() {
        let directory = tempfile::tempdir().unwrap();
        for tree in ["cpu", "memory"] {
            fs::create_dir(directory.path().join(tree)).unwrap();
        }
        let hierarchy = Hierarchy::find(directory.path()).unwrap();
        assert_eq!(hierarchy.to_string(), "cgroups v1: cpu, memory");
        assert_eq!(hierarchy.cpu_share(Path::new("x"), 500).1, "512");
        assert_eq!(hierarchy.cpu_share(Path::new("x"), 1).1, "2");
    }

    #[test]
    fn without_controllers_it_says_so() {
        let directory = tempfile::tempdir().unwrap();
        assert!(Hierarchy::find(directory.path()).unwrap_err().contains("no cpu and memory controllers"));
    }
}
