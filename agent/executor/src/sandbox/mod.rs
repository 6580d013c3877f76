//! Creates sandboxes, and sets their owner and permissions.

mod chown;
pub mod prepare;
pub mod replacement;
pub(crate) mod secret_files;
pub(crate) mod staging;
pub mod user_cache;
pub mod volume_list;
pub mod volumes;

use crate::{
    host::{
        unix_ids,
        users::{self, Owner},
    },
    layout::Layout,
};
use proto_types::executor_messages::TaskLaunch;
use std::{
    fs::{self, DirBuilder, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, chown},
    path::{Path, PathBuf},
};

/// The mode of the directories above a sandbox: users get through to theirs and see nothing else on the way.
const TRAVERSABLE: u32 = 0o711;
/// The mode of a sandbox that is being filled.
const CLOSED: u32 = 0o700;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot create the sandbox {}", .path.display())]
    Create { path: PathBuf, source: io::Error },
    /// The directories that the task names.
    #[error("cannot create the sandbox {}", .path.display())]
    Directories { path: PathBuf, source: io::Error },
    #[error("cannot change the owner of the sandbox {} to the task's user", .path.display())]
    Chown { path: PathBuf, source: io::Error },
    #[error("cannot create the secret file {path}")]
    SecretFile { path: String, source: io::Error },
    #[error(transparent)]
    User(#[from] users::Error),
    #[error(transparent)]
    Fetch(#[from] crate::fetch::Error),
    #[error(transparent)]
    Interrupted(#[from] tokio::task::JoinError),
}

/// Who gets at a sandbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Own,
    Of(Owner),
    /// Whoever the image names, which nobody knows here.
    Anybody,
    /// The same for a task that names no user at all, which only happens before its cluster is secured.
    Unnamed,
}

impl Access {
    /// Who gets at the sandbox of a task; an error says why the task cannot be started.
    pub(crate) fn to(launch: &TaskLaunch) -> Result<Self, users::Error> {
        let named = launch.task.command.user.as_deref();
        if let Some(user) = named.or(launch.user.as_deref()) {
            unix_ids::admit(&Layout::around(&launch.sandbox), user, launch.task.options.owner.as_deref())?;
        }
        if launch.task.container.is_some() {
            let Some(named) = named else { return Ok(Self::Unnamed) };
            if substitute_in_container(launch).is_some() {
                return Ok(Self::Own);
            }
            let owner = users::container_owner(named)?.filter(|_| users::own() == 0);
            return Ok(owner.map_or(Self::Anybody, Self::of));
        }
        let user = named.or(launch.user.as_deref()).map(users::find).transpose()?;
        Ok(user.map_or(Self::Own, |user| Self::of(user.owner())))
    }

    fn of(owner: Owner) -> Self {
        if owner.uid == users::own() { Self::Own } else { Self::Of(owner) }
    }

    fn mode(self, sandbox: &Path) -> u32 {
        let is_secured = || Layout::around(sandbox).is_secured();
        match self {
            // Several users may have the same group.
            Self::Of(_) if is_secured() => 0o700,
            Self::Unnamed => 0o755,
            Self::Anybody if !is_secured() => 0o755,
            Self::Own | Self::Of(_) | Self::Anybody => 0o750,
        }
    }

    pub(crate) fn owner(self) -> Option<Owner> {
        match self {
            Self::Of(owner) => Some(owner),
            Self::Own | Self::Anybody | Self::Unnamed => None,
        }
    }
}

/// The agent's own user as `UID:GID`, if a container runs as that instead of the user that it names. An agent that is not
/// root cannot give a closed sandbox to `nobody`.
pub(crate) fn substitute_in_container(launch: &TaskLaunch) -> Option<String> {
    let own = users::substitute(launch.task.command.user.as_deref()?)?;
    Layout::around(&launch.sandbox).is_secured().then(|| format!("{}:{}", own.user, own.group))
}

pub(crate) fn make(sandbox: &Path, access: Access) -> io::Result<()> {
    match create(sandbox, access.mode(sandbox)) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && sandbox.is_dir() => {}
        made => made?,
    }
    give(sandbox, access)
}

/// Makes a sandbox that is closed to all others until it is handed over: whoever else could change it while it is
/// filled would lead root astray.
pub(crate) fn make_closed(sandbox: &Path) -> io::Result<()> {
    match create(sandbox, CLOSED) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists && !is_closed(sandbox)? => {
            // An earlier task had this id. Its user may still reach into what it left.
            replacement::remove_tree(sandbox)?;
            create(sandbox, CLOSED)
        }
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        made => made,
    }
}

/// Opens a sandbox to those whose it is.
pub(crate) fn hand_over(sandbox: &Path, access: Access) -> io::Result<()> {
    fs::set_permissions(sandbox, Permissions::from_mode(access.mode(sandbox)))?;
    give(sandbox, access)
}

fn create(sandbox: &Path, mode: u32) -> io::Result<()> {
    if let Some(parent) = sandbox.parent() {
        make_traversable(parent)?;
    }
    DirBuilder::new().mode(mode).create(sandbox)
}

/// Makes a directory through which users get to what is theirs, if it is not there. An earlier version may have made it
/// with fewer permissions.
pub(crate) fn make_traversable(directory: &Path) -> io::Result<()> {
    match fs::metadata(directory) {
        Ok(found) if !found.is_dir() || found.mode() & TRAVERSABLE == TRAVERSABLE || found.uid() != users::own() => {
            Ok(())
        }
        Ok(found) => fs::set_permissions(directory, Permissions::from_mode((found.mode() & 0o7777) | TRAVERSABLE)),
        Err(_) => DirBuilder::new().recursive(true).mode(TRAVERSABLE).create(directory),
    }
}

fn give(sandbox: &Path, access: Access) -> io::Result<()> {
    match access.owner() {
        Some(Owner { uid, gid }) => chown(sandbox, Some(uid), Some(gid)),
        None => Ok(()),
    }
}

/// Whether it never was anybody else's.
fn is_closed(sandbox: &Path) -> io::Result<bool> {
    let found = fs::symlink_metadata(sandbox)?;
    Ok(found.is_dir() && found.uid() == users::own() && found.mode() & 0o777 == CLOSED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[harness::test]
    fn a_sandbox_is_its_users() {
        harness::require!(Root);
        let directory = tempfile::tempdir().unwrap();
        let sandbox = directory.path().join("framework/task");
        // Twice: fetching may have made it.
        for _ in 0..2 {
            make(&sandbox, Access::Of(Owner { uid: 1234, gid: 5678 })).unwrap();
            let metadata = sandbox.metadata().unwrap();
            assert_eq!((metadata.uid(), metadata.gid()), (1234, 5678));
        }
    }

    #[test]
    fn a_sandbox_that_is_filled_has_nothing_of_others_in_it() {
        let directory = tempfile::tempdir().unwrap();
        let sandbox = directory.path().join("framework/task");
        let access = if users::own() == 0 { Access::Of(Owner { uid: 1234, gid: 5678 }) } else { Access::Own };
        make_closed(&sandbox).unwrap();
        fs::write(sandbox.join("fetched"), "").unwrap();
        make_closed(&sandbox).unwrap();
        assert!(sandbox.join("fetched").exists(), "nobody else was there");
        hand_over(&sandbox, access).unwrap();
        assert_eq!(sandbox.metadata().unwrap().mode() & 0o777, 0o750);
        make_closed(&sandbox).unwrap();
        let metadata = sandbox.metadata().unwrap();
        assert_eq!((metadata.uid(), metadata.mode() & 0o777), (users::own(), 0o700));
        assert!(!sandbox.join("fetched").exists());
    }

    #[test]
    fn the_way_to_a_sandbox_is_opened_where_it_was_closed() {
        let directory = tempfile::tempdir().unwrap();
        let framework = directory.path().join("framework");
        DirBuilder::new().mode(0o710).create(&framework).unwrap();
        make(&framework.join("task"), Access::Own).unwrap();
        assert_eq!(framework.metadata().unwrap().mode() & 0o777, 0o711);
    }

    #[test]
    fn sandboxes_are_seen_by_their_users_only() {
        let directory = tempfile::tempdir().unwrap();
        let mode = |path: &str| directory.path().join(path).metadata().unwrap().mode() & 0o777;
        for (name, access, expected) in [("process", Access::Own, 0o750), ("image", Access::Anybody, 0o755)] {
            let sandbox = format!("sandboxes/framework/{name}");
            make(&directory.path().join(&sandbox), access).unwrap();
            assert_eq!(mode(&sandbox), expected, "{name}");
        }
        assert_eq!((mode("sandboxes/framework"), mode("sandboxes")), (0o711, 0o711));
        fs::write(Layout::new(directory.path()).secured(), "").unwrap();
        make(&directory.path().join("sandboxes/framework/closed"), Access::Anybody).unwrap();
        assert_eq!(mode("sandboxes/framework/closed"), 0o750);
        make(&directory.path().join("sandboxes/framework/unnamed"), Access::Unnamed).unwrap();
        assert_eq!(mode("sandboxes/framework/unnamed"), 0o755);
        fs::write(directory.path().join("file"), "").unwrap();
        make(&directory.path().join("file"), Access::Own).unwrap_err();
    }
}
