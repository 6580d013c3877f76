//! Mounts a task's secrets and volumes again after the machine has replaced the files under them.
//!
//! Editors and package managers replace a file by a new one. The kernel then removes the mounts on the old file from all
//! namespaces, and the task reads the machine's file instead of its own until the mount is back.
//!
//! That gap can only be kept short. A mount on the machine itself would close it, but would make the replacement fail. A
//! private copy of the directory would close it too, but would hide the machine's new files from the task.

use super::{
    mounts::{COMMAND, absolute_mounts, bind},
    path_watch::PathWatch,
};
use crate::host::private_tmp::{enter, on_own_thread, path_of, refer};
use nix::{
    sched::{CloneFlags, unshare},
    sys::statvfs::{FsFlags, statvfs},
    unistd::fchdir,
};
use proto_types::{TaskId, executor_messages::TaskLaunch};
use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::MetadataExt,
    },
    path::Path,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

/// The longest time between two checks. No event reports a change on NFS, or a new mount above a mount point.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The device, inode and change time of each mount point on the machine. A new file may get an old inode number.
type Versions = Vec<Option<((u64, u64), i64, i64)>>;

/// Restores the mounts of an executor's tasks.
#[derive(Default)]
pub(crate) struct Remounter {
    /// Root may only have 128 inotify instances. So the tasks share one, which is closed with the last of them.
    watch: Weak<PathWatch>,
    tasks: BTreeMap<TaskId, AbortOnDropHandle<()>>,
}

impl Remounter {
    /// Keeps the mounts of a task's process in place, until the task is released.
    pub(crate) fn keep_mounted(&mut self, pid: u32, launch: &TaskLaunch) {
        if launch.task.container.is_some() || absolute_mounts(launch).is_empty() {
            return;
        }
        // The descriptor never leads to a later process with the same pid.
        let Ok(process) = refer(Path::new(&format!("/proc/{pid}"))) else { return };
        let task = Mounted { process, launch: launch.clone(), watch: self.shared_watch(), checked: Versions::new() };
        self.tasks.insert(launch.task.id.clone(), AbortOnDropHandle::new(tokio::spawn(task.run())));
    }

    pub(crate) fn release(&mut self, task: &TaskId) {
        self.tasks.remove(task);
    }

    fn shared_watch(&mut self) -> Option<Arc<PathWatch>> {
        if let Some(watch) = self.watch.upgrade() {
            return Some(watch);
        }
        match PathWatch::new() {
            Ok(watch) => {
                let watch = Arc::new(watch);
                self.watch = Arc::downgrade(&watch);
                Some(watch)
            }
            Err(error) => {
                tracing::warn!(%error, "cannot watch a task's mount points, so they are polled");
                None
            }
        }
    }
}

struct Mounted {
    process: OwnedFd,
    launch: TaskLaunch,
    watch: Option<Arc<PathWatch>>,
    /// The mount points at the last complete check.
    checked: Versions,
}

impl Mounted {
    async fn run(mut self) {
        // A new process still shows the launcher's command line for a moment, and would seem to have made its mounts.
        sleep(POLL_INTERVAL).await;
        let mut changes = self.watch.as_deref().map(PathWatch::subscribe);
        while path_of(&self.process).join("ns/mnt").exists() {
            let round = spawn_blocking(move || {
                // The watch begins before the check, so that no change is missed.
                self.watch_mount_points();
                self.check();
                self
            });
            let Ok(task) = round.await else { return };
            self = task;
            match &mut changes {
                Some(changes) => drop(timeout(POLL_INTERVAL, changes.changed()).await),
                None => sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn watch_mount_points(&self) {
        let Some(watch) = &self.watch else { return };
        for (_, target, _) in absolute_mounts(&self.launch) {
            watch.add(Path::new(target));
        }
    }

    /// Restores the mounts if a mount point has changed.
    fn check(&mut self) {
        let version = |file: Metadata| (id_of(&file), file.ctime(), file.ctime_nsec());
        let mounts = absolute_mounts(&self.launch);
        let versions: Versions = mounts.iter().map(|(_, target, _)| fs::metadata(target).ok().map(version)).collect();
        if versions == self.checked {
            return;
        }
        let Some(namespace) = self.namespace() else { return };
        for (source, target, is_read_only) in mounts {
            if let Err(error) = restore(&namespace, &source, target, is_read_only) {
                tracing::warn!(task = %self.launch.task.id, target, %error, "cannot restore a mount");
            }
        }
        self.checked = versions;
    }

    /// The task's own mount namespace. None until its program runs, and in a user namespace that the task has prepared.
    fn namespace(&self) -> Option<File> {
        let process = path_of(&self.process);
        let command = fs::read(process.join("cmdline")).ok()?;
        let is_prepared = !command.is_empty() && command.split(|byte| *byte == 0).nth(1) != Some(COMMAND.as_bytes());
        let namespace = File::open(process.join("ns/mnt")).ok()?;
        let is_shared = |kind: &str| {
            let link = |process: &Path| fs::read_link(process.join("ns").join(kind)).ok();
            link(&process) == link(Path::new("/proc/self"))
        };
        (is_prepared && is_shared("user") && !is_shared("mnt")).then_some(namespace)
    }
}

/// Mounts the source if the namespace shows the machine's file at the target. Other mounts on either path stay.
fn restore(namespace: &File, source: &Path, target: &str, is_read_only: bool) -> io::Result<()> {
    let Ok(uncovered) = fs::metadata(target).map(|file| id_of(&file)) else { return Ok(()) };
    let wanted = id_of(&fs::metadata(source)?);
    let descriptors = refer(Path::new("/proc/self/fd"))?;
    on_own_thread(|| {
        unshare(CloneFlags::CLONE_FS)?;
        enter(namespace)?;
        if !fs::metadata(target).is_ok_and(|file| id_of(&file) == uncovered) {
            return Ok(());
        }
        // A mount of a file at its own path can only make it read-only.
        if wanted == uncovered && (!is_read_only || statvfs(target)?.flags().contains(FsFlags::ST_RDONLY)) {
            return Ok(());
        }
        let source = File::from(refer(source)?);
        if id_of(&source.metadata()?) != wanted {
            return Err(io::Error::other("another mount hides its source"));
        }
        // The task's mounts may cover /proc.
        fchdir(&descriptors)?;
        Ok(bind(&source.as_raw_fd().to_string(), target, is_read_only)?)
    })
}

fn id_of(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}
