//! Cgroups, version 1 and 2: where they are made, and which controllers they have.
//!
//! The cgroups of all tasks and custom executors are siblings, because the kernel only compares the CPU weights of siblings.

mod containers;
mod devices;
mod limits;
pub mod mounts;

pub use containers::container_cgroup;
pub(crate) use limits::{CPU_PERIOD, cpu_quota};
pub use limits::{Limits, PIDS_MAX_DEFAULT, cpu_weight};

use mounts::Tree;
use nix::errno::Errno;
use proffer_os::memory::OomKills;
use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
};

pub const CGROUPS: &str = "/sys/fs/cgroup";

/// The unit that systemd delegates to agents that run as root.
pub const SCOPE: &str = "proffer-tasks.scope";

/// The slice of that unit.
pub const SLICE: &str = "system.slice";

/// The slice of an agent that is not root, and the unit in it that the manual delegates to the agent's user.
const USER_UNIT: (&str, &str) = ("proffer.slice", "proffer-tasks.service");

/// The directory below each root in which Proffer's cgroups lie.
const BASE: &str = "proffer";

/// The cgroup beside it for the processes that were in the one above.
pub const OTHERS: &str = "proffer-others";

/// Tries to move all processes out of a cgroup, in which they may start others meanwhile.
const MOVES_MAX: usize = 16;

const CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no cpu and memory controllers are mounted at {}", .0.display())]
    NotMounted(PathBuf),
    #[error("no cpu, memory or pids controller is delegated to {}", .0.display())]
    NotDelegated(PathBuf),
    #[error("cannot enable {controller} in {}", .path.display())]
    Enable { controller: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot create cgroups in {}", .path.display())]
    Create { path: PathBuf, source: io::Error },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hierarchy {
    /// Version 1: a tree for each controller.
    V1 {
        /// The directory in which the trees are mounted.
        mounts: PathBuf,
        /// Those of cpu, memory and pids that can be used. At least one.
        controllers: Vec<&'static str>,
    },
    /// Version 2: one tree.
    V2 {
        root: PathBuf,
        /// Those of cpu, memory and pids that can be used. At least one.
        controllers: Vec<&'static str>,
    },
}

impl Hierarchy {
    /// Finds the mounted trees below `root`, and tries whether cgroups may be made there.
    pub fn find(root: &Path) -> Result<Self, Error> {
        if root.join("cgroup.controllers").exists() {
            let tree = Tree::all().iter().find(|tree| tree.is_unified() && tree.mount() == root);
            return Self::find_unified(root, tree.map_or(Path::new(""), Tree::own));
        }
        let mut why = Error::NotMounted(root.to_owned());
        let mut controllers = Vec::new();
        for controller in CONTROLLERS.into_iter().filter(|name| root.join(name).join("cgroup.procs").exists()) {
            match make_base(&root.join(controller)) {
                Ok(_) => controllers.push(controller),
                Err(denied) => why = denied,
            }
        }
        if controllers.is_empty() { Err(why) } else { Ok(Self::V1 { mounts: root.to_owned(), controllers }) }
    }

    /// The base directory in systemd's scope for tasks, or else as far up as this process may make it, where no supervisor ends it. For
    /// other users than root, that is the unit of their session, or that of the agent if it says `Delegate=yes`.
    fn find_unified(root: &Path, own: &Path) -> Result<Self, Error> {
        let mut why = Error::NotDelegated(root.to_owned());
        let places: Vec<&Path> = own.ancestors().collect();
        for place in scope_in(root).into_iter().chain(places.into_iter().rev().map(|place| root.join(place))) {
            match make_base(&place).and_then(|base| Self::unified(&place, base)) {
                Ok(found) => return Ok(found),
                Err(refusal) => why = refusal,
            }
        }
        Err(why)
    }

    /// Passes the controllers that `place` has on to the children of its base directory.
    fn unified(place: &Path, base: PathBuf) -> Result<Self, Error> {
        let listed = fs::read_to_string(place.join("cgroup.controllers")).unwrap_or_default();
        let mut controllers = CONTROLLERS.to_vec();
        controllers.retain(|name| listed.split_whitespace().any(|other| other == *name));
        let mut why = Error::NotDelegated(place.to_owned());
        controllers.retain(|&name| {
            let enabled = enable_for_base(place, name).and_then(|()| enable(&base, name));
            enabled.map_err(|source| why = Error::Enable { controller: name, path: place.to_owned(), source }).is_ok()
        });
        if controllers.is_empty() {
            let _ = fs::remove_dir(base);
            return Err(why);
        }
        Ok(Self::V2 { root: base, controllers })
    }

    fn controllers(&self) -> &[&'static str] {
        let (Self::V1 { controllers, .. } | Self::V2 { controllers, .. }) = self;
        controllers
    }

    /// Whether cpu, memory or pids can be used.
    #[must_use]
    pub fn has(&self, controller: &str) -> bool {
        self.controllers().contains(&controller)
    }

    #[must_use]
    pub fn missing(&self) -> Vec<&'static str> {
        CONTROLLERS.into_iter().filter(|name| !self.has(name)).collect()
    }

    /// The directory of Proffer's cgroups in the tree with this controller. It may not exist.
    #[must_use]
    pub fn base(&self, controller: &str) -> PathBuf {
        match self {
            Self::V1 { mounts, .. } => mounts.join(controller).join(BASE),
            Self::V2 { root, .. } => root.clone(),
        }
    }

    /// The base directories in which each cgroup has a directory.
    #[must_use]
    pub fn trees(&self) -> Vec<PathBuf> {
        let mut bases: Vec<_> = self.controllers().iter().map(|controller| self.base(controller)).collect();
        bases.dedup();
        bases
    }

    /// The name under which an earlier launcher's cgroups are found. It is an absolute path if that launcher started before
    /// systemd's scope existed.
    pub(crate) fn earlier(&self, name: &str) -> PathBuf {
        let Self::V2 { root, .. } = self else { return name.into() };
        let mut above = root.ancestors().skip(2).map(|place| place.join(BASE).join(name));
        above.find(|base| !self.cgroups_of(base).is_empty()).unwrap_or_else(|| name.into())
    }

    /// The names of a launcher's cgroups: `LAUNCHER-N`, or `LAUNCHER/N` up to version 0.2.
    pub(crate) fn cgroups_of(&self, launcher: &Path) -> Vec<PathBuf> {
        let Some(tree) = self.trees().into_iter().next() else { return Vec::new() };
        let children = |name: &Path| -> Vec<PathBuf> {
            let entries = fs::read_dir(tree.join(name)).into_iter().flatten().flatten();
            let directories = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            directories.map(|entry| name.join(entry.file_name())).collect()
        };
        let prefix = format!("{}-", launcher.display());
        let mut names = children(launcher.parent().unwrap_or(launcher));
        names.retain(|name| name.to_string_lossy().starts_with(&prefix));
        names.extend(children(launcher));
        names
    }

    /// The file with the memory that a cgroup uses, in bytes.
    pub(crate) fn memory_usage(&self, name: &Path) -> PathBuf {
        let file = if matches!(self, Self::V1 { .. }) { "memory.usage_in_bytes" } else { "memory.current" };
        self.base("memory").join(name).join(file)
    }

    pub(crate) fn memory_stat(&self, name: &Path) -> PathBuf {
        self.base("memory").join(name).join("memory.stat")
    }

    /// A cgroup's memory without the file cache, and the part of that cache which processes have mapped, in bytes.
    #[must_use]
    pub fn memory_bytes(&self, name: &Path) -> Option<(u64, u64)> {
        let bytes = fs::read_to_string(self.memory_usage(name)).ok()?.trim().parse().ok()?;
        let text = fs::read_to_string(self.memory_stat(name)).ok()?;
        let stat = |name: &str| proffer_os::memory::field(&text, name);
        let mapped = stat("total_mapped_file").or_else(|| stat("file_mapped")).unwrap_or(0);
        Some((proffer_os::memory::without_cache(bytes, stat), mapped))
    }

    #[must_use]
    pub fn oom_kills(&self, name: &Path) -> OomKills {
        OomKills::read(&self.base("memory").join(name))
    }
}

/// The directory of systemd's unit for tasks in the tree at `root`, if that unit exists.
#[must_use]
pub fn scope_in(root: &Path) -> Option<PathBuf> {
    let (slice, unit) = USER_UNIT;
    // Only root can move processes there from outside the slice.
    let is_in_slice = Tree::all().iter().any(|tree| tree.is_unified() && tree.own().starts_with(slice));
    let of_user = (is_in_slice && !nix::unistd::geteuid().is_root()).then(|| root.join(slice).join(unit));
    Some(of_user.unwrap_or_else(|| root.join(SLICE).join(SCOPE))).filter(|scope| scope.is_dir())
}

/// Makes the base directory of Proffer's cgroups in `place`, and tries the permission with a cgroup in it.
fn make_base(place: &Path) -> Result<PathBuf, Error> {
    let base = place.join(BASE);
    let probe = base.join(format!("probe-{}-{}", std::process::id(), nix::unistd::gettid().as_raw()));
    let made = fs::create_dir_all(&probe).and_then(|()| fs::remove_dir(&probe));
    made.map(|()| base).map_err(|source| Error::Create { path: place.to_owned(), source })
}

/// Lets the children of the cgroup above the base directory have a controller. That only works while the cgroup itself has no
/// processes, but the topmost one of a container and the unit of a service do. They go into a cgroup beside the base directory.
fn enable_for_base(above: &Path, controller: &str) -> io::Result<()> {
    // The root of the machine has no type, and may have processes.
    let is_root = !above.join("cgroup.type").exists();
    for _ in 0..MOVES_MAX {
        if is_root || fs::read_to_string(above.join("cgroup.procs"))?.lines().all(|pid| pid == "0") {
            break;
        }
        move_processes(above, &above.join(OTHERS))?;
    }
    enable(above, controller)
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

/// Lets the children of a version 2 cgroup have a controller.
fn enable(directory: &Path, controller: &str) -> io::Result<()> {
    fs::write(directory.join("cgroup.subtree_control"), format!("+{controller}"))
}

impl fmt::Display for Hierarchy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let version = if matches!(self, Self::V1 { .. }) { 1 } else { 2 };
        write!(f, "cgroups v{version}: {}", self.controllers().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delegate(place: &Path, controllers: &str) {
        fs::create_dir_all(place).unwrap();
        fs::write(place.join("cgroup.controllers"), controllers).unwrap();
    }

    #[test]
    fn version_2_uses_the_controllers_that_exist() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        delegate(root, "cpuset memory pids\n");
        let hierarchy = Hierarchy::find(root).unwrap();
        assert_eq!((hierarchy.to_string().as_str(), hierarchy.missing()), ("cgroups v2: memory, pids", vec!["cpu"]));
        assert_eq!(hierarchy.trees(), [root.join(BASE)]);
        delegate(root, "io\n");
        assert!(
            Hierarchy::find(root)
                .unwrap_err()
                .to_string()
                .starts_with("no cpu, memory or pids controller is delegated")
        );
    }

    #[test]
    fn processes_make_way_for_controllers() {
        let directory = tempfile::tempdir().unwrap();
        let from = directory.path();
        let to = directory.path().join(OTHERS);
        fs::write(from.join("cgroup.procs"), "0\n12\n").unwrap();
        move_processes(from, &to).unwrap();
        assert_eq!(fs::read_to_string(to.join("cgroup.procs")).unwrap(), "12");
    }

    #[test]
    fn the_base_directory_is_where_the_agent_may_make_it() {
        let directory = tempfile::tempdir().unwrap();
        let user = directory.path().join("user.slice/user@1000.service");
        delegate(&user, "cpu memory pids");
        // Root may write everywhere, but even root cannot make a directory in place of a file.
        fs::write(directory.path().join(BASE), "").unwrap();
        fs::write(directory.path().join("user.slice").join(BASE), "").unwrap();
        let own = Path::new("user.slice/user@1000.service/agent.service");
        let expected = Hierarchy::V2 { root: user.join(BASE), controllers: CONTROLLERS.into() };
        assert_eq!(Hierarchy::find_unified(directory.path(), own).unwrap(), expected);
    }

    #[test]
    fn the_scope_of_systemd_is_preferred_and_groups_from_before_are_found() {
        let directory = tempfile::tempdir().unwrap();
        let scope = directory.path().join(SLICE).join(SCOPE);
        let before = directory.path().join(BASE);
        delegate(&scope, "cpu memory pids");
        for cgroup in [before.join("launcher-1/1"), before.join("launcher-2-1"), scope.join("proffer/launcher-3-1")] {
            fs::create_dir_all(cgroup).unwrap();
        }
        let hierarchy = Hierarchy::find_unified(directory.path(), Path::new("system.slice/agent.service")).unwrap();
        assert_eq!(hierarchy.trees(), [scope.join(BASE)]);
        assert!(!directory.path().join("cgroup.subtree_control").exists(), "the top belongs to systemd");
        let cgroups = |launcher| hierarchy.cgroups_of(&hierarchy.earlier(launcher));
        assert_eq!(cgroups("launcher-1"), [before.join("launcher-1/1")]);
        assert_eq!(cgroups("launcher-2"), [before.join("launcher-2-1")]);
        assert_eq!(cgroups("launcher-3"), [Path::new("launcher-3-1")]);
    }

    #[test]
    fn version_1_uses_the_trees_that_are_mounted() {
        let directory = tempfile::tempdir().unwrap();
        for tree in ["cpu", "memory"] {
            fs::create_dir(directory.path().join(tree)).unwrap();
        }
        assert!(Hierarchy::find(directory.path()).unwrap_err().to_string().contains("no cpu and memory controllers"));
        fs::write(directory.path().join("memory/cgroup.procs"), "").unwrap();
        let hierarchy = Hierarchy::find(directory.path()).unwrap();
        assert_eq!((hierarchy.to_string().as_str(), hierarchy.missing()), ("cgroups v1: memory", vec!["cpu", "pids"]));
    }
}
