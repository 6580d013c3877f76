//! Private IPC namespaces for process tasks, each with a `/dev/shm` of its own.
//!
//! The executor creates the namespaces and keeps them open, so that the tasks of a pod can enter them in any order. The
//! kernel frees them when the executor has closed them and their last process has ended.

use super::Error;
use crate::host::private_tmp;
use nix::{
    mount::{MsFlags, mount},
    sched::{CloneFlags, setns, unshare},
};
use proto_types::{TaskId, TaskInfo, ipc::PrivateIpc};
use std::{collections::BTreeMap, fs::File, io, os::fd::AsRawFd, sync::Arc};

/// The paths through which another process enters the IPC namespace and the mount namespace.
pub(crate) type NamespacePaths = [String; 2];

#[derive(Debug, Default)]
pub(crate) struct Namespaces {
    by_task: BTreeMap<TaskId, Arc<Namespace>>,
    by_name: BTreeMap<Name, Arc<Namespace>>,
}

/// The name of a namespace. One executor runs the tasks of many users, so the same text is another name for another
/// owner or app.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    text: String,
    owner: Option<String>,
    path: Option<String>,
}

#[derive(Debug)]
struct Namespace {
    name: Option<Name>,
    files: [File; 2],
}

impl Namespaces {
    /// Finds or creates the namespaces that a task asks for, and keeps them until [`Self::release`]. New ones begin
    /// with the mounts of `base`.
    pub(crate) fn open(&mut self, task: &TaskInfo, base: Option<&File>) -> Result<Option<NamespacePaths>, Error> {
        if task.container.is_some() {
            return Ok(None);
        }
        let Some(PrivateIpc { shm_size, name }) = task.private_ipc()? else { return Ok(None) };
        let owner = task.owner().map(str::to_owned);
        let path = task.app_id().map(str::to_owned);
        let name = name.map(|text| Name { text, owner, path });
        let namespace = match self.by_task.get(&task.id).or_else(|| self.by_name.get(name.as_ref()?)) {
            Some(known) => Arc::clone(known),
            None => Arc::new(Namespace { name, files: create(shm_size, base).map_err(Error::CreateIpc)? }),
        };
        let paths = namespace.files.each_ref().map(path_of);
        if let Some(name) = &namespace.name {
            self.by_name.insert(name.clone(), Arc::clone(&namespace));
        }
        self.by_task.insert(task.id.clone(), namespace);
        Ok(Some(paths))
    }

    /// Closes the namespaces of a task unless other tasks share them.
    pub(crate) fn release(&mut self, task: &TaskId) {
        let Some(name) = self.by_task.remove(task).and_then(|namespace| namespace.name.clone()) else { return };
        if self.by_name.get(&name).is_some_and(|namespace| Arc::strong_count(namespace) == 1) {
            self.by_name.remove(&name);
        }
    }
}

/// The path through which another process enters a namespace that this one keeps open.
pub(crate) fn path_of(namespace: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), namespace.as_raw_fd())
}

fn create(shm_size: u32, base: Option<&File>) -> io::Result<[File; 2]> {
    private_tmp::on_own_thread(|| {
        unshare(CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_FS)?;
        base.map_or(Ok(()), private_tmp::enter)?;
        separate_mounts()?;
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        let options = format!("mode=1777,size={shm_size}m");
        mount(Some("shm"), "/dev/shm", Some("tmpfs"), flags, Some(options.as_str()))?;
        Ok([File::open("/proc/thread-self/ns/ipc")?, File::open("/proc/thread-self/ns/mnt")?])
    })
}

pub(crate) fn separate_mounts() -> nix::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    // Later mounts of the machine are visible here too, but not the other way round.
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_SLAVE, None::<&str>)
}

/// Moves this process, which must have a single thread, into the namespaces of an [`NamespacePaths`].
pub(crate) fn enter(ipc: &str, mounts: &str) -> io::Result<()> {
    let directory = std::env::current_dir()?;
    setns(File::open(ipc)?, CloneFlags::CLONE_NEWIPC)?;
    setns(File::open(mounts)?, CloneFlags::CLONE_NEWNS)?;
    // Entering a mount namespace resets the working directory.
    std::env::set_current_dir(directory)
}
