//! Finds out whether containers have changed a copy. A digest of what was sent lies beside the volume's data.

use super::Node;
use crate::tunnel::{CopyRequest, Stream};
use docker_front_api::copies::{self, FILE, FileState, PYTHON_CACHE};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::{
    fs::{self, Metadata},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use tokio::io::AsyncWriteExt;

/// The engine removes this file with the volume, and no container sees it.
const DIGEST_FILE: &str = "proffer-sent";

impl Node {
    /// Answers with one value in JSON, or with nothing if it cannot read the volume.
    pub(super) async fn examine_copy(&self, volume: &str, request: CopyRequest, mut stream: Stream) -> io::Result<()> {
        let is_file = copies::kind_of(volume) == Some(FILE);
        if let Ok(root) = self.volume_directory(volume).await
            && let Ok(answer) =
                tokio::task::spawn_blocking(move || CopyOnDisk { root, is_file }.answer(request)).await?
        {
            stream.write_all(answer.to_string().as_bytes()).await?;
        }
        stream.shutdown().await
    }
}

struct CopyOnDisk {
    root: PathBuf,
    is_file: bool,
}

impl CopyOnDisk {
    fn answer(&self, request: CopyRequest) -> io::Result<Value> {
        Ok(match request {
            CopyRequest::IsUnchanged => self.is_unchanged()?.into(),
            CopyRequest::RecordAsSent => self.record_as_sent()?.into(),
            CopyRequest::Size => self.size()?.into(),
        })
    }

    fn is_unchanged(&self) -> io::Result<bool> {
        match fs::read_to_string(self.root.with_file_name(DIGEST_FILE)) {
            Ok(recorded) => Ok(self.digest()? == Some(recorded)),
            // The copy is new, or an earlier release has filled it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(self.root.read_dir()?.next().is_none()),
            Err(error) => Err(error),
        }
    }

    fn record_as_sent(&self) -> io::Result<bool> {
        let Some(digest) = self.digest()? else { return Ok(false) };
        fs::write(self.root.with_file_name(DIGEST_FILE), digest)?;
        Ok(true)
    }

    /// None: a container has written a file. The digest also shows deleted files, new folders and changed permissions.
    fn digest(&self) -> io::Result<Option<String>> {
        let mut digest = Sha256::new();
        let is_as_sent = walk(&self.root, |path, found| {
            if path.iter().any(|part| part == PYTHON_CACHE) {
                return true;
            }
            digest.update(format!("{} {} {} {}\0", path.display(), found.mode(), found.uid(), found.gid()));
            if found.is_dir() {
                return true;
            }
            let state = FileState {
                is_directory: false,
                size: found.len(),
                seconds: found.mtime(),
                nanoseconds: found.mtime_nsec(),
            };
            state.is_as_sent(if self.is_file { "" } else { path.to_str().unwrap_or_default() })
        })?;
        Ok(is_as_sent.then(|| hex::encode(digest.finalize())))
    }

    fn size(&self) -> io::Result<u64> {
        let mut bytes = 0;
        walk(&self.root, |_, found| {
            bytes += if found.is_dir() { 0 } else { found.len() };
            true
        })?;
        Ok(bytes)
    }
}

/// Visits each relative path in a fixed order, until `visit` returns false. Returns whether it has visited all.
fn walk(root: &Path, mut visit: impl FnMut(&Path, &Metadata) -> bool) -> io::Result<bool> {
    let mut unvisited = vec![PathBuf::new()];
    while let Some(path) = unvisited.pop() {
        let found = fs::symlink_metadata(root.join(&path))?;
        if !visit(&path, &found) {
            return Ok(false);
        }
        if found.is_dir() {
            let first = unvisited.len();
            for entry in root.join(&path).read_dir()? {
                unvisited.push(path.join(entry?.file_name()));
            }
            unvisited[first..].sort();
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    /// A copy after the first upload.
    fn sent(volume: &Path) -> CopyOnDisk {
        let copy = CopyOnDisk { root: volume.join("_data"), is_file: false };
        fs::create_dir(&copy.root).unwrap();
        assert!(copy.is_unchanged().unwrap());
        fs::create_dir(copy.root.join("src")).unwrap();
        for name in ["a", "src/b"] {
            fs::write(copy.root.join(name), "123").unwrap();
            let time = Duration::new(9, copies::sent_nanoseconds(name, 3, 9).try_into().unwrap());
            fs::File::open(copy.root.join(name)).unwrap().set_modified(UNIX_EPOCH + time).unwrap();
        }
        assert!(!copy.is_unchanged().unwrap(), "the copies of 0.5 have no digest");
        assert!(copy.record_as_sent().unwrap());
        copy
    }

    #[test]
    fn every_lasting_change_of_a_container_counts() {
        for (script, is_unchanged) in [
            ("cat a", true),
            ("touch temporary && rm temporary", true),
            ("mkdir src/__pycache__ && touch src/__pycache__/b.pyc", true),
            ("printf 456 >a", false),
            ("touch src/new", false),
            ("rm src/b", false),
            ("mv a c", false),
            ("mkdir new", false),
            ("chmod 700 src", false),
            ("ln -s / link", false),
        ] {
            let volume = tempfile::tempdir().unwrap();
            let copy = sent(volume.path());
            assert_eq!(copy.size().unwrap(), 6);
            let ran = std::process::Command::new("sh").args(["-c", script]).current_dir(&copy.root).output().unwrap();
            assert!(ran.status.success());
            assert_eq!(copy.is_unchanged().unwrap(), is_unchanged, "{script}");
        }
    }

    #[test]
    fn a_file_that_a_container_writes_during_an_upload_is_not_recorded_as_sent() {
        let volume = tempfile::tempdir().unwrap();
        let copy = sent(volume.path());
        fs::write(copy.root.join("rows"), "1").unwrap();
        assert!(!copy.record_as_sent().unwrap());
        assert!(!copy.is_unchanged().unwrap());
    }
}
