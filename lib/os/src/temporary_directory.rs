//! A temporary directory for a process that may run for weeks.

use std::{fs::File, io, path::Path};
use tempfile::TempDir;

/// It is removed when this is dropped. Until then it is locked, because `systemd-tmpfiles` removes old files from
/// unlocked directories in /tmp.
#[derive(Debug)]
pub struct TemporaryDirectory {
    directory: TempDir,
    _lock: File,
}

impl TemporaryDirectory {
    pub fn new(prefix: &str) -> io::Result<Self> {
        let directory = tempfile::Builder::new().prefix(prefix).tempdir()?;
        let lock = File::open(directory.path())?;
        // Some file systems of clusters have no locks, and the directory works without.
        let _ = lock.lock_shared();
        Ok(Self { directory, _lock: lock })
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, process::Command};

    #[harness::test]
    fn the_cleaning_of_old_files_leaves_it_alone() {
        harness::require!(Program("systemd-tmpfiles"));
        let parent = tempfile::tempdir().unwrap();
        let cleaned = parent.path().join("tmp");
        let locked = TemporaryDirectory::new("proffer-").unwrap();
        fs::create_dir_all(cleaned.join("other")).unwrap();
        fs::rename(locked.path(), cleaned.join("locked")).unwrap();
        let files = ["locked/file", "other/file"].map(|name| cleaned.join(name));
        for file in &files {
            fs::write(file, "").unwrap();
        }
        let rules = parent.path().join("rules.conf");
        fs::write(&rules, format!("d {} - - - 0\n", cleaned.display())).unwrap();
        assert!(Command::new("systemd-tmpfiles").arg("--clean").arg(rules).status().unwrap().success());
        assert_eq!(files.map(|file| file.exists()), [true, false]);
    }
}
