//! Writes to a role's directory as the role's user. As root, a link in that directory could redirect the write.

use anyhow::{Context, Result};
use nix::unistd::{Gid, Uid, User, chown, setegid, seteuid};
use std::{
    fs,
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::Path,
};

/// The user of the package's units.
const USER: &str = "proffer";

/// While this lives, the process acts as a directory's owner.
pub struct AsOwner(Option<(Uid, Gid)>);

impl AsOwner {
    /// Only root can act as another user. Everybody else stays who they are.
    pub fn of(directory: &Path) -> Result<Self> {
        let owner = fs::metadata(directory).with_context(|| directory.display().to_string())?;
        let acting = Self(Uid::effective().is_root().then(|| (Uid::effective(), Gid::effective())));
        if acting.0.is_some() {
            setegid(owner.gid().into()).and_then(|()| seteuid(owner.uid().into())).context("cannot change the user")?;
        }
        Ok(acting)
    }
}

impl Drop for AsOwner {
    fn drop(&mut self) {
        if let Some((user, group)) = self.0 {
            // The real ids are root's, so this cannot be refused.
            let _ = seteuid(user).and_then(|()| setegid(group));
        }
    }
}

/// Creates a directory for the units' user, unless it exists.
pub(super) fn create(directory: &Path) -> Result<()> {
    let create = || {
        fs::create_dir_all(directory.parent().unwrap_or(directory))?;
        fs::DirBuilder::new().mode(0o700).create(directory)?;
        let user = User::from_name(USER)?;
        anyhow::Ok(user.map_or(Ok(()), |user| chown(directory, Some(user.uid), Some(user.gid)))?)
    };
    if directory.exists() { Ok(()) } else { create().with_context(|| format!("cannot create {}", directory.display())) }
}
