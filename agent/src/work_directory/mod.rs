//! Creates, locks and checks the work directory before the agent does anything else.

mod copy_detection;

use agent_executor::layout::Layout;
use nix::fcntl::{Flock, FlockArg};
use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// Why a work directory cannot be used. All are the operator's to solve.
#[derive(Debug, thiserror::Error)]
pub enum WorkDirectoryError {
    #[error("cannot create the work directory {}; name another with --dir", .0.display())]
    Make(PathBuf, #[source] io::Error),
    #[error("cannot write in the work directory {}; repair its disk or permissions, or give a new agent another --dir", .0.display())]
    Write(PathBuf, #[source] io::Error),
    #[error("another agent runs in the work directory {}{}; name another with --dir", .path.display(), .holder)]
    Locked {
        path: PathBuf,
        /// Who, if known.
        holder: String,
    },
    #[error(
        "the work directory {} is a copy of {original}, and two agents must not share a journal. If the original will \
         never be used again, remove the file {} to use the copy. Otherwise, start a new agent with another --dir",
        .path.display(), .note.display()
    )]
    Copied {
        path: PathBuf,
        original: String,
        /// What says so.
        note: PathBuf,
    },
    #[error("the path of the work directory {} is not UTF-8", .0.display())]
    NotUtf8(PathBuf),
}

/// A work directory that is ours as long as this lives.
#[derive(Debug)]
pub struct WorkDirectory {
    layout: Layout,
    _lock: Flock<File>,
}

impl WorkDirectory {
    /// Takes the directory, making it if need be.
    pub fn take(path: &Path) -> Result<Self, WorkDirectoryError> {
        // Tasks of other users must get through the directories above it.
        let make = |path: &Path, mode| fs::DirBuilder::new().recursive(true).mode(mode).create(path);
        let made = path.parent().map_or(Ok(()), |above| make(above, 0o711)).and_then(|()| make(path, 0o700));
        made.map_err(|error| WorkDirectoryError::Make(path.to_owned(), error))?;
        let path = path.canonicalize().map_err(|error| WorkDirectoryError::Make(path.to_owned(), error))?;
        if path.to_str().is_none() {
            return Err(WorkDirectoryError::NotUtf8(path));
        }
        let layout = Layout::new(path.clone());
        let lock = lock(&layout)?;
        let unwritable = |error| WorkDirectoryError::Write(path.clone(), error);
        let note = layout.origin();
        if let Some(original) = copy_detection::copied_from(&path, &note).map_err(unwritable)? {
            return Err(WorkDirectoryError::Copied { path, original, note });
        }
        for directory in
            [layout.sandboxes(), layout.executor_sandboxes(), layout.runs(), layout.cache(), layout.journal()]
        {
            fs::create_dir_all(directory).map_err(unwritable)?;
        }
        for directory in [layout.pulled_images(), layout.kept_images()] {
            // An agent whose disk was full at its upgrade must still start. It then removes no images.
            let _ = make(&directory, 0o700);
        }
        // Tasks of other users must get through to their sandboxes, and see nothing else on the way.
        fs::set_permissions(&path, fs::Permissions::from_mode(0o711)).map_err(unwritable)?;
        // Descriptions of tasks hold secrets.
        for directory in [layout.runs(), layout.cache(), layout.journal()] {
            fs::set_permissions(directory, fs::Permissions::from_mode(0o700)).map_err(unwritable)?;
        }
        for directory in [layout.sandboxes(), layout.executor_sandboxes()] {
            fs::set_permissions(directory, fs::Permissions::from_mode(0o711)).map_err(unwritable)?;
        }
        Ok(Self { layout, _lock: lock })
    }

    #[must_use]
    pub fn layout(&self) -> &Layout {
        &self.layout
    }
}

fn lock(layout: &Layout) -> Result<Flock<File>, WorkDirectoryError> {
    let path = layout.lock();
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path);
    let file = file.map_err(|error| WorkDirectoryError::Write(layout.root().to_owned(), error))?;
    match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
        Ok(mut lock) => {
            let note = format!("{}\n", std::process::id());
            // For people only: a full disk has no place for it.
            let _ = lock.set_len(0).and_then(|()| io::Write::write_all(&mut *lock, note.as_bytes()));
            Ok(lock)
        }
        Err((_, nix::errno::Errno::EWOULDBLOCK)) => {
            let pid = fs::read_to_string(&path).unwrap_or_default();
            let pid = pid.trim();
            let holder = if pid.is_empty() { String::new() } else { format!(" (process {pid})") };
            Err(WorkDirectoryError::Locked { path: layout.root().to_owned(), holder })
        }
        Err((_, errno)) => Err(WorkDirectoryError::Write(layout.root().to_owned(), errno.into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_agent_has_a_directory() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("deep/agent");
        let taken = WorkDirectory::take(&path).unwrap();
        let error = WorkDirectory::take(&path).unwrap_err();
        let expected = format!("another agent runs in the work directory {}", path.display());
        assert!(error.to_string().starts_with(&expected), "{error}");
        assert!(error.to_string().contains(&format!("process {}", std::process::id())), "{error}");
        drop(taken);
        WorkDirectory::take(&path).unwrap();
    }

    #[test]
    fn a_copy_in_the_place_of_its_original_is_told_how_to_keep_its_data() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().canonicalize().unwrap().join("agent");
        fs::create_dir(&path).unwrap();
        let shown = path.display();
        // The original had another inode and another time of creation.
        fs::write(path.join("origin"), format!("0 0 - {shown}\n")).unwrap();
        let expected = format!(
            "the work directory {shown} is a copy of another directory that had this path, and two agents must not \
             share a journal. If the original will never be used again, remove the file {shown}/origin to use the \
             copy. Otherwise, start a new agent with another --dir"
        );
        assert_eq!(WorkDirectory::take(&path).unwrap_err().to_string(), expected);
    }

    #[test]
    fn tasks_of_other_users_get_through_the_directories_above() {
        let directory = tempfile::tempdir().unwrap();
        WorkDirectory::take(&directory.path().join("deep/agent")).unwrap();
        let mode = directory.path().join("deep").metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o111, 0o111);
    }

    #[test]
    fn what_cannot_be_a_directory_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("file");
        fs::write(&file, "").unwrap();
        let error = WorkDirectory::take(&file.join("agent")).unwrap_err();
        assert!(matches!(error, WorkDirectoryError::Make(..)), "{error}");
        assert!(error.to_string().contains("--dir"), "{error}");
    }
}
