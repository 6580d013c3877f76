//! Mounts a task's secrets and volumes again after the machine has replaced the files under them.
//!
//! Editors and package managers replace a file by a new one. The kernel then removes the mounts on the old file from all
//! namespaces, and the task would read the machine's file instead of its own.

use super::mounts::{COMMAND, absolute_mounts, bind};
use crate::host::private_tmp::{enter, on_own_thread, path_of, refer};
use nix::{
    sched::{CloneFlags, unshare},
    sys::statvfs::{FsFlags, statvfs},
    unistd::fchdir,
};
use proto_types::executor_messages::TaskLaunch;
use std::{
    fs::{self, File, Metadata},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::MetadataExt,
    },
    path::Path,
    time::Duration,
};
use tokio::{task::spawn_blocking, time::sleep};

/// The time between two checks. Polling needs no inotify instance, of which root has only 128.
const INTERVAL: Duration = Duration::from_millis(500);

/// The device, inode and change time of each mount point on the machine. A new file may get an old inode number.
type Versions = Vec<Option<((u64, u64), i64, i64)>>;

/// Keeps the mounts of a task's process in place, until the process is gone.
pub(crate) fn keep_mounted(pid: u32, launch: &TaskLaunch) {
    if launch.task.container.is_some() || absolute_mounts(launch).is_empty() {
        return;
    }
    // The descriptor never leads to a later process with the same pid.
    let Ok(process) = refer(Path::new(&format!("/proc/{pid}"))) else { return };
    let mut task = Mounted { process, launch: launch.clone() };
    let mut checked = Versions::new();
    tokio::spawn(async move {
        while path_of(&task.process).join("ns/mnt").exists() {
            sleep(INTERVAL).await;
            let Ok(next) = spawn_blocking(move || (task.check(checked), task)).await else { return };
            (checked, task) = next;
        }
    });
}

struct Mounted {
    process: OwnedFd,
    launch: TaskLaunch,
}

impl Mounted {
    /// Restores the mounts if a mount point has changed since these versions. Returns the versions that are handled.
    fn check(&self, checked: Versions) -> Versions {
        let version = |file: Metadata| (id_of(&file), file.ctime(), file.ctime_nsec());
        let mounts = absolute_mounts(&self.launch);
        let versions: Versions = mounts.iter().map(|(_, target, _)| fs::metadata(target).ok().map(version)).collect();
        if versions == checked {
            return checked;
        }
        let Some(namespace) = self.namespace() else { return checked };
        for (source, target, is_read_only) in mounts {
            if let Err(error) = restore(&namespace, &source, target, is_read_only) {
                tracing::warn!(task = %self.launch.task.id, target, %error, "cannot restore a mount");
            }
        }
        versions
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
