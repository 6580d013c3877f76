//! Replaces all files of a volume in one step, by renaming the link that leads to them.
//!
//! The unfinished directory, and later the replaced one, has a link `unused-…` beside that link. So it is found and
//! removed after a crash.

use super::{
    make_traversable,
    volumes::{EVERYBODY, FILES, SOLE_USER, forget, leads_to},
};
use crate::{host::users, layout::Layout};
use proto_types::VolumeId;
use std::{
    fs::{self, DirBuilder, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};
use uuid::Uuid;

const UNUSED: &str = "unused-";

/// The directory with a volume's files. None: nothing has used the volume yet.
pub fn current_files(layout: &Layout, id: &VolumeId) -> io::Result<Option<PathBuf>> {
    if_found(leads_to(&layout.volumes().join(id.as_str()), &layout.volume_files()))
}

/// The next files of a volume. Dropping this removes them or, after the commit, the previous files.
#[derive(Debug)]
pub struct Replacement {
    layout: Layout,
    volume: PathBuf,
    files: PathBuf,
    link: PathBuf,
}

impl Replacement {
    pub fn begin(layout: &Layout, id: &VolumeId) -> io::Result<Self> {
        let volume = layout.volumes().join(id.as_str());
        DirBuilder::new().recursive(true).mode(0o700).create(&volume)?;
        make_traversable(&layout.volume_files())?;
        let files = layout.volume_files().join(Uuid::new_v4().to_string());
        let this = Self { layout: layout.clone(), link: mark_unused(&volume, &files)?, volume, files };
        fs::create_dir(&this.files)?;
        // Like a new volume. Nobody knows the name yet.
        fs::set_permissions(&this.files, Permissions::from_mode(EVERYBODY))?;
        Ok(this)
    }

    /// The directory to fill.
    #[must_use]
    pub fn files(&self) -> &Path {
        &self.files
    }

    /// Writes the new files to the disk, which can take long. Then they become the volume's, unless `confirm` fails.
    pub fn commit(self, confirm: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        nix::unistd::syncfs(File::open(self.layout.volume_files())?)?;
        confirm()?;
        if let Some(previous) = if_found(leads_to(&self.volume, &self.layout.volume_files()))? {
            mark_unused(&self.volume, &previous)?;
        }
        // On a secured cluster, the next task's user gets the files.
        forget(&self.volume.join(SOLE_USER))?;
        fs::rename(&self.link, self.volume.join(FILES))?;
        File::open(&self.volume)?.sync_all()
    }
}

impl Drop for Replacement {
    fn drop(&mut self) {
        remove_leftovers(&self.layout, &unused_links(&self.volume));
    }
}

/// The links to unused directories of all volumes. No replacement may be under way.
#[must_use]
pub fn leftovers(layout: &Layout) -> Vec<PathBuf> {
    fs::read_dir(layout.volumes()).into_iter().flatten().flatten().flat_map(|one| unused_links(&one.path())).collect()
}

/// Removes these links with their directories. After a failure the link stays, for the agent's next start.
pub fn remove_leftovers(layout: &Layout, links: &[PathBuf]) {
    for link in links {
        if let Err(error) = remove_unused(layout, link) {
            tracing::warn!(link = %link.display(), %error, "cannot remove the files that an import has left");
        }
    }
}

pub(super) fn unused_links(volume: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(volume).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(UNUSED)).map(|entry| entry.path()).collect()
}

pub(super) fn remove_unused(layout: &Layout, link: &Path) -> io::Result<()> {
    let Some(target) = if_found(fs::read_link(link))? else { return Ok(()) };
    let current = if_found(fs::read_link(link.with_file_name(FILES)))?.unwrap_or_default();
    // A crash in the commit can leave a link to the files that are still in use.
    if let Some(name) = target.file_name().filter(|name| Some(*name) != current.file_name()) {
        if_found(remove_tree(&layout.volume_files().join(name)))?;
    }
    if_found(fs::remove_file(link)).map(drop)
}

fn mark_unused(volume: &Path, files: &Path) -> io::Result<PathBuf> {
    let link = volume.join(format!("{UNUSED}{}", Uuid::new_v4()));
    symlink(files, &link)?;
    Ok(link)
}

/// Also removes read-only directories, which stop an agent that is not root.
pub fn remove_tree(directory: &Path) -> io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied && users::own() != 0 => {
            fs::set_permissions(directory, Permissions::from_mode(0o700))?;
            for entry in fs::read_dir(directory)? {
                let entry = entry?;
                if entry.file_type()?.is_dir() {
                    remove_tree(&entry.path())?;
                }
            }
            fs::remove_dir_all(directory)
        }
        removed => removed,
    }
}

fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::volumes::wipe_volume;

    #[test]
    fn a_volume_has_its_old_or_its_new_files_and_nothing_else_stays() {
        let home = tempfile::tempdir().unwrap();
        let layout = Layout::new(home.path());
        let id = "v".parse::<VolumeId>().unwrap();
        let begin = |text: &str| {
            let replacement = Replacement::begin(&layout, &id).unwrap();
            fs::write(replacement.files().join("file"), text).unwrap();
            fs::set_permissions(replacement.files(), Permissions::from_mode(0o500)).unwrap();
            replacement
        };
        let current = || current_files(&layout, &id).unwrap().unwrap();
        let directories = || fs::read_dir(layout.volume_files()).unwrap().count();
        let has_only = |text: &str| {
            assert_eq!(fs::read_to_string(current().join("file")).unwrap(), text);
            assert_eq!((directories(), leftovers(&layout).len()), (1, 0));
        };
        begin("first").commit(|| Ok(())).unwrap();
        begin("cancelled").commit(|| Err(ErrorKind::Interrupted.into())).unwrap_err();
        has_only("first");

        let crashed = std::mem::ManuallyDrop::new(begin("crashed before the rename"));
        mark_unused(&crashed.volume, &current()).unwrap();
        remove_leftovers(&layout, &leftovers(&layout));
        has_only("first");

        begin("second").commit(|| Ok(())).unwrap();
        has_only("second");

        std::mem::forget(begin("crashed"));
        wipe_volume(&layout, &id).unwrap();
        assert_eq!(directories(), 0);
    }
}
