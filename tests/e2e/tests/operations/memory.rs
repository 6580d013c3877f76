//! Keeps the test's files in memory. While other tests stall the real disk, a server would hang at each line of its log.

use anyhow::{Context, Result};
use e2e::faults::disk::Disk;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

const SIZE_MIB: u32 = 16_384;

/// Covers the test's directory. When this is dropped, the logs and the evidence stay there,
/// but not the machines' data.
pub(crate) struct InMemory {
    directory: PathBuf,
    disk: Option<Disk>,
}

impl InMemory {
    pub(crate) fn mount() -> Result<Self> {
        let directory = harness::test_directory().context("the test has no directory")?;
        let disk = Some(Disk::mount(&directory, SIZE_MIB)?);
        fs::set_permissions(&directory, PermissionsExt::from_mode(0o755))?;
        Ok(Self { directory, disk })
    }
}

impl Drop for InMemory {
    fn drop(&mut self) {
        let homes = entries(&self.directory).flat_map(|cluster| entries(&cluster));
        let files = homes.flat_map(|home| entries(&home)).filter(|file| file.is_file() && !file.is_symlink());
        let files: Vec<(Vec<u8>, PathBuf)> = files.map(|file| (fs::read(&file).unwrap_or_default(), file)).collect();
        drop(self.disk.take());
        for (content, file) in files {
            let _ = file.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&file, content));
        }
    }
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}
