//! Keeps a sandbox where no user can reach it until its container has started, if that mounts a directory of it.
//!
//! The engine follows the path of a mount as root. Another process of the task's user could replace that directory with
//! a link, and the container would get what the link leads to. Mounts stay valid when the sandbox moves afterwards.

use super::{CLOSED, make_closed};
use crate::{host::users, layout::Layout};
use proto_types::{
    container::{Container, Docker, Mount},
    executor_messages::TaskLaunch,
};
use std::{
    borrow::Cow,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// Whether the source of a mount is a directory of the sandbox. A name without a slash is a volume of the engine.
pub(crate) fn is_in_sandbox(mount: &Mount) -> bool {
    mount.source.contains('/') && !mount.source.starts_with('/')
}

/// Where the sandbox of this container is until [`finish`].
pub(crate) fn place(sandbox: &Path, docker: &Docker) -> PathBuf {
    let is_needed =
        docker.volumes.iter().any(is_in_sandbox) && users::own() == 0 && Layout::around(sandbox).is_secured();
    if is_needed { staged(sandbox) } else { sandbox.to_owned() }
}

/// The launch with the sandbox that is to be filled. If that is staged, an empty one takes its usual place.
pub(super) fn begin(launch: &TaskLaunch) -> io::Result<Cow<'_, TaskLaunch>> {
    let Some(Container::Docker(docker)) = &launch.task.container else { return Ok(Cow::Borrowed(launch)) };
    let sandbox = place(&launch.sandbox, docker);
    if sandbox == launch.sandbox {
        return Ok(Cow::Borrowed(launch));
    }
    make_closed(&launch.sandbox)?;
    DirBuilder::new().recursive(true).mode(CLOSED).create(Layout::around(&sandbox).staged_sandboxes())?;
    Ok(Cow::Owned(TaskLaunch { sandbox, ..launch.clone() }))
}

/// Moves a staged sandbox to its usual place. Any other stays as it is.
pub(crate) fn finish(sandbox: &Path, docker: &Docker) -> io::Result<()> {
    let staged = place(sandbox, docker);
    if staged == sandbox || !staged.exists() {
        return Ok(());
    }
    // A change of the task may have been stored there meanwhile.
    for entry in fs::read_dir(sandbox)? {
        let entry = entry?;
        fs::rename(entry.path(), staged.join(entry.file_name()))?;
    }
    fs::rename(staged, sandbox)
}

fn staged(sandbox: &Path) -> PathBuf {
    let framework = sandbox.parent().and_then(Path::file_name).unwrap_or_default();
    Layout::around(sandbox).staged_sandboxes().join(framework).join(sandbox.file_name().unwrap_or_default())
}
