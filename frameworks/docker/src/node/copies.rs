//! Describes and deletes files in the copy of a user's directory. Docker's API is slow at the first, and lacks the second.

use super::Node;
use crate::tunnel::Stream;
use docker_front_api::copies::FileState;
use nix::{
    errno::Errno,
    fcntl::{AtFlags, OFlag, open, openat},
    sys::stat::{FileStat, Mode, SFlag, fstat, fstatat},
    unistd::{UnlinkatFlags, unlinkat},
};
use std::{
    ffi::OsStr,
    io,
    os::fd::OwnedFd,
    path::{Component, Path, PathBuf},
};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

/// Containers write to the volume too, so no link is followed.
const DIRECTORY: OFlag = OFlag::O_PATH.union(OFlag::O_DIRECTORY).union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);

impl Node {
    pub(super) async fn delete_files(&self, volume: &str, stream: Stream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let deleted = self.on_paths(volume, &mut stream, delete_all).await;
        let reason = deleted.err().map(|error| error.to_string()).unwrap_or_default();
        stream.write_all(format!("{reason}\n").as_bytes()).await?;
        stream.shutdown().await
    }

    pub(super) async fn describe_files(&self, volume: &str, stream: Stream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        if let Ok(states) = self.on_paths(volume, &mut stream, describe_all).await {
            stream.write_all(&serde_json::to_vec(&states)?).await?;
        }
        stream.shutdown().await
    }

    /// Reads a list of paths, and applies `work` to them and the volume's directory.
    async fn on_paths<T: Send + 'static>(
        &self,
        volume: &str,
        stream: &mut BufReader<Stream>,
        work: fn(&Path, &[PathBuf]) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        let paths: Vec<PathBuf> = serde_json::from_str(&line)?;
        let root = self.volume_directory(volume).await?;
        tokio::task::spawn_blocking(move || work(&root, &paths)).await?
    }

    pub(super) async fn volume_directory(&self, volume: &str) -> io::Result<PathBuf> {
        let details = self.engine.get(&format!("/volumes/{volume}")).await?;
        Ok(details["Mountpoint"].as_str().ok_or(io::ErrorKind::NotFound)?.into())
    }
}

fn describe_all(root: &Path, paths: &[PathBuf]) -> io::Result<Vec<Option<FileState>>> {
    let root = open(root, DIRECTORY, Mode::empty())?;
    let state = |path: &PathBuf| match describe(root.try_clone()?, path) {
        Err(Errno::ENOENT) => Ok(None),
        found => Ok(Some(found?)),
    };
    paths.iter().map(state).collect()
}

/// Where a file or a link is in the way, it describes that, because sending the path would replace or follow it.
fn describe(mut parent: OwnedFd, path: &Path) -> nix::Result<FileState> {
    let mut state = state_of(&fstat(&parent)?);
    for name in names_in(path)? {
        state = state_of(&fstatat(&parent, name, AtFlags::AT_SYMLINK_NOFOLLOW)?);
        if !state.is_directory {
            break;
        }
        parent = openat(&parent, name, DIRECTORY, Mode::empty())?;
    }
    Ok(state)
}

fn state_of(found: &FileStat) -> FileState {
    FileState {
        is_directory: SFlag::from_bits_truncate(found.st_mode) & SFlag::S_IFMT == SFlag::S_IFDIR,
        size: found.st_size.cast_unsigned(),
        seconds: found.st_mtime,
        nanoseconds: found.st_mtime_nsec,
    }
}

fn names_in(path: &Path) -> nix::Result<Vec<&OsStr>> {
    let name = |part| match part {
        Component::Normal(name) => Ok(name),
        _ => Err(Errno::EINVAL),
    };
    path.components().map(name).collect()
}

/// Deletes the paths in their order. A directory stays if it still has files, which a container has written.
fn delete_all(root: &Path, paths: &[PathBuf]) -> io::Result<()> {
    let root = open(root, DIRECTORY, Mode::empty())?;
    paths.iter().try_for_each(|path| match delete(root.try_clone()?, path) {
        Ok(()) | Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ENOTEMPTY) => Ok(()),
        Err(error) => Err(io::Error::other(format!("{:?}: {}", path.to_string_lossy(), error.desc()))),
    })
}

fn delete(root: OwnedFd, path: &Path) -> nix::Result<()> {
    let names = names_in(path)?;
    let (last, parents) = names.split_last().ok_or(Errno::EINVAL)?;
    let parent = parents.iter().try_fold(root, |at, name| openat(&at, *name, DIRECTORY, Mode::empty()))?;
    match unlinkat(&parent, *last, UnlinkatFlags::NoRemoveDir) {
        Err(Errno::EISDIR) => unlinkat(&parent, *last, UnlinkatFlags::RemoveDir),
        deleted => deleted,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn only_the_named_files_of_the_volume_are_described_and_deleted() {
        let machine = tempfile::tempdir().unwrap();
        let root = machine.path().join("volume");
        let files = ["a/sent", "b/sent", "b/written", "../outside/file"];
        for file in files.map(|file| root.join(file)) {
            fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, "")).unwrap();
        }
        std::os::unix::fs::symlink("../outside", root.join("link")).unwrap();
        let described = describe_all(&root, &["", "a/sent", "link/file", "a/gone"].map(PathBuf::from)).unwrap();
        let sizes: Vec<_> =
            described.iter().map(|one| one.map(|one| (!one.is_directory).then_some(one.size))).collect();
        assert_eq!(sizes, [Some(None), Some(Some(0)), Some(Some("../outside".len() as u64)), None]);
        describe_all(&root, &["../outside".into()]).unwrap_err();
        let paths = ["link/file", "link", "gone", "b/sent", "b", "a/sent", "a"].map(PathBuf::from);
        delete_all(&root, &paths).unwrap();
        for path in [root.join("../outside/file"), "../outside/file".into(), PathBuf::new()] {
            delete_all(&root, &[path]).unwrap_err();
        }
        assert_eq!(files.map(|file| root.join(file).exists()), [false, false, true, true]);
        assert_eq!(fs::read_dir(&root).unwrap().count(), 1);
    }
}
