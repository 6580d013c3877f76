//! The secret files of tasks. They lie outside the sandbox, which people browse and which outlives the task: processes
//! get links to them, and containers get mounts.

use super::{Error, volumes};
use crate::{
    layout::Layout,
    sandbox::{Access, make_traversable},
};
use proto_types::executor_messages::TaskLaunch;
use std::{
    fs::{self, OpenOptions, Permissions},
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
};

/// Where each secret file of a task is on the agent, and where the task expects it.
pub(crate) fn places(launch: &TaskLaunch) -> impl Iterator<Item = (PathBuf, &str)> {
    let files = launch.task.command.secret_files().enumerate();
    files.map(move |(index, (path, _))| (directory(launch).join(index.to_string()), path))
}

fn directory(launch: &TaskLaunch) -> PathBuf {
    let framework = launch.sandbox.parent().and_then(Path::file_name).unwrap_or_default();
    Layout::around(&launch.sandbox).secrets().join(framework).join(launch.task.id.as_str())
}

/// Writes the files, and links them into the sandbox of a process. The sandbox must still be closed.
pub(crate) fn write(launch: &TaskLaunch, access: Access) -> Result<(), Error> {
    for ((file, path), (_, uri)) in places(launch).zip(launch.task.command.secret_files()) {
        let mut written = write_file(&file, &uri.secret_content().unwrap_or_default(), access);
        if launch.task.container.is_none() && !path.starts_with('/') {
            written = written.and_then(|()| volumes::link(&launch.sandbox, path, &file, access.owner()));
        }
        written.map_err(|source| Error::SecretFile { path: path.to_owned(), source })?;
    }
    Ok(())
}

fn write_file(path: &Path, content: &[u8], access: Access) -> io::Result<()> {
    // If only the image knows the user, the closed directory protects the file. The engine mounts it from there.
    let (directory_mode, file_mode) = match access {
        Access::Own => (0o700, 0o400),
        Access::Of(_) => (0o711, 0o400),
        Access::Anybody | Access::Unnamed => (0o700, 0o444),
    };
    let directory = path.parent().unwrap_or(path);
    make_traversable(directory.parent().unwrap_or(directory))?;
    fs::create_dir_all(directory)?;
    fs::set_permissions(directory, Permissions::from_mode(directory_mode))?;
    // An earlier task with the same id may have left it, with another owner.
    let _ = fs::remove_file(path);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(file_mode).open(path)?;
    if let Some(owner) = access.owner() {
        fchown(&file, Some(owner.uid), Some(owner.gid))?;
    }
    file.write_all(content)
}
