//! Connects a task's output to pipes, which its fork server or shim copies to the files in its sandbox.

use super::StartError;
use crate::host::{
    safe_path::open_regular,
    users::{self, Owner},
};
use proffer_os::relay::Relay;
use proffer_proto::storage::v1::ProcessSpec;
use std::{
    fs::{self, File, OpenOptions},
    os::unix::fs::{FileExt, MetadataExt, fchown},
    path::Path,
};

/// Why output may be missing if a task's fork server has ended before the task.
pub(crate) const COPIER_KILLED: &str = "the helper process that copies it was killed";

/// Creates the files. Returns the relay to them, and the task's standard output and standard error.
pub(crate) fn open(spec: &ProcessSpec) -> Result<(Relay, [File; 2]), StartError> {
    let sandbox = Path::new(&spec.sandbox);
    let named = spec.user.as_ref().map(|user| Owner { uid: user.uid, gid: user.gid });
    // A task with mounts starts as root, in the sandbox of its user.
    let of_sandbox = || fs::metadata(sandbox).ok().map(|found| Owner { uid: found.uid(), gid: found.gid() });
    let owner = named.or_else(of_sandbox).filter(|owner| owner.uid != users::own());
    let open = |name: &str| {
        // What was fetched into the sandbox may be a link.
        let file = open_regular(&sandbox.join(name), OpenOptions::new().create(true).append(true)).and_then(|file| {
            owner.map_or(Ok(()), |Owner { uid, gid }| fchown(&file, Some(uid), Some(gid)))?;
            Ok(file)
        });
        file.map_err(|source| StartError::Output { path: sandbox.join(name), source })
    };
    let mut files = [open("stdout")?, open("stderr")?];
    let relay = Relay::insert(&mut files).map_err(StartError::Pipes)?;
    Ok((relay, files))
}

/// Copies what the task has written so far. Returns why some of it is missing, or an empty text.
pub(crate) fn flush(relay: &mut Relay) -> String {
    relay.flush().err().map(|error| error.to_string()).unwrap_or_default()
}

/// Makes the kernel kill a task's processes before this one when the task runs out of memory. A full exemption could
/// leave this process waiting for ever in a cgroup that the task has filled with files.
#[derive(Debug)]
pub(crate) struct OomExemption {
    file: File,
    own_score: String,
    task_score: String,
}

impl OomExemption {
    const PATH: &str = "/proc/self/oom_score_adj";
    const LAST: i32 = -999;
    /// Without the privilege to lower its own score, it raises that of tasks by so many thousandths of their limit.
    const MARGIN: i32 = 200;

    pub(crate) fn prepare() -> Option<Self> {
        let usual: i32 = fs::read_to_string(Self::PATH).ok()?.trim().parse().ok()?;
        let file = File::options().write(true).open(Self::PATH).ok()?;
        let may_lower = file.write_at(Self::LAST.to_string().as_bytes(), 0).is_ok();
        let (own, task) = if may_lower { (Self::LAST, usual) } else { (usual, (usual + Self::MARGIN).min(1000)) };
        Some(Self { file, own_score: own.to_string(), task_score: task.to_string() })
    }

    /// Children inherit the score, so the exemption must be off while a task starts.
    pub(crate) fn set(&self, is_exempt: bool) {
        let score = if is_exempt { &self.own_score } else { &self.task_score };
        let _ = self.file.write_at(score.as_bytes(), 0);
    }
}
