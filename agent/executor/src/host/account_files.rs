//! Copies of `/etc/passwd` and `/etc/group` that give an owner's Unix id a name.

use super::{
    file_mounts::{FileMounts, GROUP, PASSWD, write_in_place},
    private_tmp::USERS,
    unix_ids,
};
use crate::layout::Layout;
use proto_types::unix_id::UnixId;
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// The file beside the copies that says whose they are.
const ID: &str = "id";

/// The copies in a user's [directory](super::private_tmp::directory).
#[derive(Debug)]
pub struct AccountFiles(PathBuf);

impl AccountFiles {
    /// Creates or updates the copies.
    pub(crate) fn write(directory: &Path, id: &UnixId) -> io::Result<Self> {
        // A task that could open this file could keep its lock.
        let mut file = File::options().write(true).create(true).truncate(false).mode(0o600).open(directory.join(ID))?;
        file.write_all(id.to_string().as_bytes())?;
        let files = Self(directory.to_owned());
        files.update()?;
        Ok(files)
    }

    /// The copies of all users of all executors.
    #[must_use]
    pub fn all(layout: &Layout) -> Vec<Self> {
        let children = |path: PathBuf| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        let users = children(layout.runs()).flat_map(children).flat_map(|run| children(run.join(USERS)));
        users.filter(|user| user.join(ID).exists()).map(Self).collect()
    }

    /// Brings the copies up to date with the machine's files.
    pub fn update(&self) -> io::Result<()> {
        let file = File::options().read(true).write(true).open(self.0.join(ID))?;
        // The agent and the executor both notice a change.
        file.lock()?;
        let Some(id) = UnixId::parse(&io::read_to_string(&file)?) else { return Ok(()) };
        unix_ids::entries(&id, "/tmp").into_iter().try_for_each(|(name, line)| {
            let text = fs::read(Path::new("/etc").join(name)).unwrap_or_default();
            write_in_place(&self.0.join(name), &unix_ids::with_entry(text, &line))
        })
    }

    #[must_use]
    pub fn mounts(&self) -> FileMounts {
        FileMounts::new(&self.0, &[PASSWD, GROUP])
    }
}
