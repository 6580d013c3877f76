//! Deletes files in the copy of a user's directory. Docker's API can only add files to a volume.

use super::Node;
use crate::tunnel::Stream;
use nix::{
    errno::Errno,
    fcntl::{OFlag, open, openat},
    sys::stat::Mode,
    unistd::{UnlinkatFlags, unlinkat},
};
use std::{
    io,
    os::fd::OwnedFd,
    path::{Component, Path, PathBuf},
};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

/// Containers write to the volume too, so no link is followed.
const DIRECTORY: OFlag = OFlag::O_PATH.union(OFlag::O_DIRECTORY).union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);

impl Node {
    pub(super) async fn delete_files(&self, volume: &str, stream: Stream) -> io::Result<()> {
        let (mut stream, mut line) = (BufReader::new(stream), String::new());
        stream.read_line(&mut line).await?;
        let deleted = async {
            let paths: Vec<PathBuf> = serde_json::from_str(&line)?;
            let details = self.engine.get(&format!("/volumes/{volume}")).await?;
            let root = PathBuf::from(details["Mountpoint"].as_str().ok_or(io::ErrorKind::NotFound)?);
            tokio::task::spawn_blocking(move || delete_all(&root, &paths)).await?
        };
        let reason = deleted.await.err().map(|error| error.to_string()).unwrap_or_default();
        stream.write_all(format!("{reason}\n").as_bytes()).await?;
        stream.shutdown().await
    }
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
    let names = path.components().map(|part| match part {
        Component::Normal(name) => Ok(name),
        _ => Err(Errno::EINVAL),
    });
    let names = names.collect::<nix::Result<Vec<_>>>()?;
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
    fn only_the_named_files_of_the_volume_are_deleted() {
        let machine = tempfile::tempdir().unwrap();
        let root = machine.path().join("volume");
        let files = ["a/sent", "b/sent", "b/written", "../outside/file"];
        for file in files.map(|file| root.join(file)) {
            fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, "")).unwrap();
        }
        std::os::unix::fs::symlink("../outside", root.join("link")).unwrap();
        let paths = ["link/file", "link", "gone", "b/sent", "b", "a/sent", "a"].map(PathBuf::from);
        delete_all(&root, &paths).unwrap();
        for path in [root.join("../outside/file"), "../outside/file".into(), PathBuf::new()] {
            delete_all(&root, &[path]).unwrap_err();
        }
        assert_eq!(files.map(|file| root.join(file).exists()), [false, false, true, true]);
        assert_eq!(fs::read_dir(&root).unwrap().count(), 1);
    }
}
