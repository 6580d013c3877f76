//! Copies of `/etc/passwd` and `/etc/group` that give an owner's Unix id a name.

use super::{
    file_mounts::{FileMounts, GROUP, PASSWD, copy_of, write_in_place},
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

/// The home that the copies give to the id.
pub(crate) const HOME: &str = "/tmp";

/// The copies in a user's [directory](super::private_tmp::directory).
#[derive(Debug)]
pub struct AccountFiles(PathBuf);

impl AccountFiles {
    /// Creates or updates the copies. If that fails, as on a full disk, old copies stay in use.
    pub(crate) fn write(directory: &Path, id: &UnixId) -> io::Result<Self> {
        let files = Self(directory.to_owned());
        match files.write_id(id).and_then(|()| files.update()) {
            Err(error) if files.are_usable() => tracing::warn!(%error, "cannot update a user's copies of the accounts"),
            written => written?,
        }
        Ok(files)
    }

    fn write_id(&self, id: &UnixId) -> io::Result<()> {
        // A task that could open this file could keep its lock.
        let mut file = File::options().write(true).create(true).truncate(false).mode(0o600).open(self.0.join(ID))?;
        file.write_all(id.to_string().as_bytes())
    }

    fn are_usable(&self) -> bool {
        [PASSWD, GROUP].iter().all(|name| fs::read(copy_of(&self.0, name)).is_ok_and(|text| text.ends_with(b"\n")))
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
        unix_ids::entries(&id, HOME)
            .into_iter()
            .try_for_each(|(name, line)| update_copy(&Path::new("/etc").join(name), &self.0.join(name), &line))
    }

    #[must_use]
    pub fn mounts(&self) -> FileMounts {
        FileMounts::new(&self.0, &[PASSWD, GROUP])
    }
}

fn update_copy(original: &Path, copy: &Path, line: &str) -> io::Result<()> {
    let text = match fs::read(original) {
        // An editor may be replacing the file.
        Err(error) if error.kind() == io::ErrorKind::NotFound && copy.exists() => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        text => text?,
    };
    write_in_place(copy, &unix_ids::with_entry(text, line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_stays_if_its_original_cannot_be_read() {
        let root = tempfile::tempdir().unwrap();
        let copy = root.path().join("copy");
        fs::write(&copy, "root\nann\n").unwrap();
        update_copy(root.path(), &copy, "ann\n").unwrap_err();
        update_copy(&root.path().join("missing"), &copy, "ann\n").unwrap();
        assert_eq!(fs::read_to_string(copy).unwrap(), "root\nann\n");
    }

    #[test]
    fn a_failed_write_is_an_error_only_without_old_copies() {
        let root = tempfile::tempdir().unwrap();
        let id = UnixId::new("user-ann", 70_000);
        AccountFiles::write(root.path(), &id).unwrap();
        fs::remove_file(root.path().join(ID)).unwrap();
        fs::create_dir(root.path().join(ID)).unwrap();
        AccountFiles::write(root.path(), &id).unwrap();
        fs::write(root.path().join("group"), "").unwrap();
        AccountFiles::write(root.path(), &id).unwrap_err();
    }
}
