//! Records on this machine which folder each copy belongs to.

use anyhow::Result;
use docker_front_api::copies::FILE;
use proffer_client::secrets;
use serde::{Deserialize, Serialize};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// It stays the same when a folder is moved within its file system, and changes when it is removed and made again.
///
/// File systems reuse inodes, so the time of creation counts too. The device's number may change at a reboot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FolderId {
    inode: u64,
    created: Option<SystemTime>,
}

impl FolderId {
    /// Whether two ids of one path mean the same folder. Overlays and some other file systems change their inodes at a
    /// reboot, so the time of creation decides where there is one.
    pub(super) fn matches_at_same_path(self, other: Self) -> bool {
        self == other || self.created.is_some() && self.created == other.created
    }
}

/// What a copy is a copy of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    pub(super) path: PathBuf,
    /// Editors replace single files, so a file has the id of its folder. None: that folder does not exist, or version
    /// 0.5 or earlier has recorded the path.
    pub(super) folder: Option<FolderId>,
}

impl Origin {
    /// What is at this path now.
    pub(super) fn at(kind: &str, path: &Path) -> Self {
        let folder = if kind == FILE { path.parent().unwrap_or(path) } else { path };
        let found = fs::metadata(folder).ok();
        let folder = found.map(|found| FolderId { inode: found.ino(), created: found.created().ok() });
        Self { path: path.to_owned(), folder }
    }

    /// Whether this recorded origin is the `present` one. Without an id, the path decides. Without a time of creation, the
    /// path must be the same too, because other file systems and later folders have the same inodes.
    pub(super) fn is(&self, kind: &str, present: &Self) -> bool {
        match self.folder {
            None => self.path == present.path,
            Some(id) if self.path == present.path => present.folder.is_some_and(|now| id.matches_at_same_path(now)),
            Some(FolderId { created: None, .. }) => false,
            folder => folder == present.folder && (kind != FILE || self.path.file_name() == present.path.file_name()),
        }
    }

    /// Whether the recorded folder is no longer at its path.
    pub(super) fn is_gone(&self, kind: &str) -> bool {
        !self.is(kind, &Self::at(kind, &self.path))
    }

    /// Whether a folder that is removed and made again at this path could be taken for the same one.
    pub(super) fn may_miss_removal(&self) -> bool {
        self.folder.is_some_and(|folder| folder.created.is_none())
    }
}

/// This machine's record of the origins of one cluster's copies. Other clusters have volumes of the same names.
#[derive(Clone, Copy)]
pub(super) struct Origins<'a> {
    /// The directory in which this machine notes its copies.
    pub(super) directory: &'a Path,
    pub(super) pool: &'a str,
}

impl Origins<'_> {
    pub(super) fn read(self, volume: &str) -> Option<Origin> {
        match fs::read(self.file(volume)) {
            Ok(bytes) => serde_json::from_slice(&bytes).ok(),
            Err(_) => {
                Some(Origin { path: fs::read_to_string(self.file_of_version_05(volume)).ok()?.into(), folder: None })
            }
        }
    }

    pub(super) fn write(self, volume: &str, origin: &Origin) -> Result<()> {
        if self.read(volume).as_ref() != Some(origin) {
            secrets::write(&self.file(volume), &serde_json::to_vec(origin)?)?;
            secrets::write(&self.file_of_version_05(volume), origin.path.as_os_str().as_encoded_bytes())?;
        }
        Ok(())
    }

    fn file(self, volume: &str) -> PathBuf {
        self.directory.join(format!("{}.origin", secrets::hash(format!("{volume} {}", self.pool))))
    }

    /// Earlier releases only record the path, for all clusters together. They still find it after a return to them.
    fn file_of_version_05(self, volume: &str) -> PathBuf {
        self.directory.join(format!("{}.path", secrets::hash(volume)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use docker_front_api::copies::DIRECTORY;

    #[test]
    fn each_cluster_has_its_own_record_of_a_volume() {
        let directory = tempfile::tempdir().unwrap();
        let of_pool = |pool| Origins { directory: directory.path(), pool };
        let production = Origin::at(DIRECTORY, directory.path());
        of_pool("production").write("volume", &production).unwrap();
        of_pool("staging").write("volume", &Origin::at(DIRECTORY, Path::new("/"))).unwrap();
        assert_eq!(of_pool("production").read("volume"), Some(production));
    }

    #[test]
    fn a_folder_stays_the_same_if_a_reboot_changes_its_inode() {
        let folder = |path: &str, inode, seconds| {
            let created = Some(SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(seconds));
            Origin { path: path.into(), folder: Some(FolderId { inode, created }) }
        };
        let recorded = folder("/shop/data", 599, 1);
        assert!(recorded.is(DIRECTORY, &folder("/shop/data", 126, 1)));
        assert!(!recorded.is(DIRECTORY, &folder("/shop/data", 599, 2)));
        assert!(!recorded.is(DIRECTORY, &folder("/shop/logs", 126, 1)));
    }

    #[test]
    fn an_inode_alone_does_not_identify_a_folder() {
        let mounted = |path: &str| Origin { path: path.into(), folder: Some(FolderId { inode: 2, created: None }) };
        assert!(mounted("/mnt/a").is(DIRECTORY, &mounted("/mnt/a")));
        assert!(!mounted("/mnt/a").is(DIRECTORY, &mounted("/mnt/b")));
    }
}
