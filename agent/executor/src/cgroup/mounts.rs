//! Finds the mounted cgroup trees of this machine, and this process's cgroup in each.

use nix::libc;
use std::{
    ffi::{CStr, CString},
    fs, io,
    os::fd::{AsRawFd, FromRawFd, OwnedFd},
    path::{Component, Path, PathBuf},
    sync::OnceLock,
};

/// A tree of control groups. Version 2 has one with all controllers; version 1 has one for each set of controllers, and
/// others that only have a name.
#[derive(Debug)]
pub struct Tree {
    /// As `/proc/self/cgroup` names them, such as `cpu,cpuacct` or `name=systemd`. Empty: the tree of version 2.
    controllers: String,
    mount: PathBuf,
    own: PathBuf,
    /// Keeps a mount that only this process has.
    _attached: Option<OwnedFd>,
}

impl Tree {
    /// All trees, as they were when this process first asked.
    pub fn all() -> &'static [Self] {
        static ALL: OnceLock<Vec<Tree>> = OnceLock::new();
        ALL.get_or_init(|| {
            let read = |path| fs::read_to_string(path).unwrap_or_default();
            let mounts = read("/proc/self/mountinfo");
            let groups = groups(&read("/proc/self/cgroup"));
            let found = groups.into_iter().filter_map(|(controllers, path)| {
                // `ip netns exec` hides them, for example.
                Self::find(&controllers, &path, &mounts).or_else(|| Self::attach(&controllers, &path).ok())
            });
            found.collect()
        })
    }

    /// The trees in which another process is in another group than this one. Their [`Tree::own`] is that process's group.
    pub(crate) fn of_process(pid: i32) -> io::Result<Vec<Self>> {
        let own = fs::read_to_string("/proc/self/cgroup")?;
        let mounts = fs::read_to_string("/proc/self/mountinfo")?;
        let own = groups(&own);
        let other = groups(&fs::read_to_string(format!("/proc/{pid}/cgroup"))?);
        let tree = |(controllers, path): &(String, String)| {
            Self::find(controllers, path, &mounts).map_or_else(|| Self::attach(controllers, path), Ok)
        };
        other.iter().filter(|group| !own.contains(group)).map(tree).collect()
    }

    /// A tree that is mounted at this place, with this process in the group `own`.
    #[must_use]
    pub fn at(controllers: &str, mount: &Path, own: &str) -> Self {
        Self::new(controllers, mount, PathBuf::from(own), None)
    }

    /// Whether supervisors find the processes of a service by this tree: by that of version 2, or by one that only has a name,
    /// such as `name=systemd`.
    #[must_use]
    pub fn finds_processes(&self) -> bool {
        self.controllers.is_empty() || self.controllers.starts_with("name=")
    }

    #[must_use]
    pub fn has(&self, controller: &str) -> bool {
        self.controllers.split(',').any(|own| own == controller)
    }

    #[must_use]
    pub fn is_unified(&self) -> bool {
        self.controllers.is_empty()
    }

    #[must_use]
    pub fn mount(&self) -> &Path {
        &self.mount
    }

    /// This process's group, below the topmost. Empty: it is the topmost, as far as this process can see.
    #[must_use]
    pub fn own(&self) -> &Path {
        &self.own
    }

    /// The directories of this process's group and of those above it, the topmost last.
    pub fn levels(&self) -> impl Iterator<Item = PathBuf> {
        self.own.ancestors().map(|group| self.mount.join(group))
    }

    /// The tree in which this process is in the group `path`, if it is mounted.
    fn find(controllers: &str, path: &str, mounts: &str) -> Option<Self> {
        let (root, mount) = mounts.lines().find_map(|line| mount_of(line, controllers))?;
        Some(Self::new(controllers, mount, own(path, root), None))
    }

    fn new(controllers: &str, mount: impl Into<PathBuf>, own: PathBuf, attached: Option<OwnedFd>) -> Self {
        Self { controllers: controllers.to_owned(), mount: mount.into(), own, _attached: attached }
    }

    /// Mounts the tree for this process alone, which only root may.
    fn attach(controllers: &str, path: &str) -> io::Result<Self> {
        let mount = attach(controllers)?;
        let place = format!("/proc/self/fd/{}", mount.as_raw_fd());
        Ok(Self::new(controllers, place, own(path, "/"), Some(mount)))
    }
}

/// The controllers of each tree and this process's group in it, from the text of `/proc/self/cgroup`.
fn groups(text: &str) -> Vec<(String, String)> {
    let parts = text.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    parts.map(|(controllers, path)| (controllers.to_owned(), path.to_owned())).collect()
}

/// The group from which a tree is mounted, and where, if this line of `/proc/self/mountinfo` is about the tree.
fn mount_of<'a>(line: &'a str, controllers: &str) -> Option<(&'a str, &'a str)> {
    let (place, kind) = line.split_once(" - ")?;
    let mut place = place.split(' ').skip(3);
    let mut kind = kind.split(' ');
    let is_meant = match (kind.next()?, kind.nth(1)?) {
        ("cgroup2", _) => controllers.is_empty(),
        ("cgroup", options) => {
            !controllers.is_empty() && controllers.split(',').all(|one| options.split(',').any(|option| option == one))
        }
        _ => false,
    };
    is_meant.then_some((place.next()?, place.next()?))
}

/// This process's group below the one from which a tree is mounted. In a container that is the container's own, and the
/// process may seem to be outside of it.
fn own(path: &str, root: &str) -> PathBuf {
    let path = Path::new(path);
    let own = path.strip_prefix(root).or_else(|_| path.strip_prefix("/")).unwrap_or(path);
    let is_below = own.components().all(|part| matches!(part, Component::Normal(_)));
    if is_below { own.to_owned() } else { PathBuf::new() }
}

/// A mount of a tree that has no place among the files of this machine.
#[expect(unsafe_code, reason = "there is no safe form of these calls")]
fn attach(controllers: &str) -> io::Result<OwnedFd> {
    const SET_FLAG: libc::c_uint = 0;
    const SET_STRING: libc::c_uint = 1;
    const CREATE: libc::c_uint = 6;
    const CLOSE_ON_EXEC: libc::c_uint = 1;
    let descriptor = |number: libc::c_long| match libc::c_int::try_from(number) {
        // SAFETY: the kernel has just given this number out, to nobody else.
        Ok(number @ 0..) => Ok(unsafe { OwnedFd::from_raw_fd(number) }),
        _ => Err(io::Error::last_os_error()),
    };
    let kind = if controllers.is_empty() { c"cgroup2" } else { c"cgroup" };
    // SAFETY: all pointers are to texts that live through the calls.
    unsafe {
        let context = descriptor(libc::syscall(libc::SYS_fsopen, kind.as_ptr(), CLOSE_ON_EXEC))?;
        let configure = |command: libc::c_uint, key: Option<&CStr>, value: Option<&CStr>| {
            let pointer = |text: Option<&CStr>| text.map_or(std::ptr::null(), CStr::as_ptr);
            let done = libc::syscall(libc::SYS_fsconfig, context.as_raw_fd(), command, pointer(key), pointer(value), 0);
            if done < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
        };
        if let Some(name) = controllers.strip_prefix("name=") {
            configure(SET_FLAG, Some(c"none"), None)?;
            configure(SET_STRING, Some(c"name"), Some(&CString::new(name)?))?;
        } else {
            for controller in controllers.split(',').filter(|controller| !controller.is_empty()) {
                configure(SET_FLAG, Some(&CString::new(controller)?), None)?;
            }
        }
        configure(CREATE, None, None)?;
        descriptor(libc::syscall(libc::SYS_fsmount, context.as_raw_fd(), CLOSE_ON_EXEC, 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HYBRID: &str = "\
        33 32 0:30 / /sys/fs/cgroup/cpu,cpuacct rw,relatime - cgroup cgroup rw,cpu,cpuacct\n\
        41 32 0:38 / /sys/fs/cgroup/systemd rw,relatime - cgroup cgroup rw,xattr,name=systemd\n\
        42 32 0:39 / /sys/fs/cgroup/unified rw,relatime - cgroup2 cgroup2 rw\n";

    fn trees(own: &str, mounts: &str) -> Vec<Tree> {
        groups(own).iter().filter_map(|(controllers, path)| Tree::find(controllers, path, mounts)).collect()
    }

    #[test]
    fn each_tree_has_its_place() {
        let own = "9:name=systemd:/system.slice/agent.service\n4:cpu,cpuacct:/system.slice\n3:memory:/x\n0::/\n";
        let trees = trees(own, HYBRID);
        let found: Vec<_> =
            trees.iter().map(|tree| (tree.mount().to_str().unwrap(), tree.own().to_str().unwrap())).collect();
        assert_eq!(
            found,
            [
                ("/sys/fs/cgroup/systemd", "system.slice/agent.service"),
                ("/sys/fs/cgroup/cpu,cpuacct", "system.slice"),
                ("/sys/fs/cgroup/unified", "")
            ]
        );
        assert_eq!(trees.iter().map(Tree::finds_processes).collect::<Vec<_>>(), [true, false, true]);
        assert!(trees[1].has("cpu") && !trees[1].has("memory") && trees[2].is_unified());
        let levels = ["system.slice", ""].map(|group| Path::new("/sys/fs/cgroup/cpu,cpuacct").join(group));
        assert_eq!(trees[1].levels().collect::<Vec<_>>(), levels);
    }

    #[test]
    fn in_a_container_the_groups_of_its_machine_are_out_of_sight() {
        let mount = |root: &str| format!("50 49 0:26 {root} /sys/fs/cgroup ro,nosuid - cgroup2 cgroup rw\n");
        for (own, root) in [("0::/docker/1\n", "/docker/1"), ("0::/\n", "/"), ("0::/../2\n", "/")] {
            assert_eq!(trees(own, &mount(root))[0].own(), Path::new(""), "{own}");
        }
    }

    #[harness::test]
    fn a_tree_can_be_had_where_none_is_mounted() {
        harness::require!(Mounts);
        let tree = Tree::attach("", "/").unwrap();
        assert!(tree.mount().join("cgroup.procs").exists());
    }
}
