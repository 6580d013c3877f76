//! Checks that only root and the agent's user can change a script or replace it.

use crate::host::users;
use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

const STICKY: u32 = 0o1000;

#[derive(Debug, thiserror::Error)]
pub enum UnsafeScript {
    #[error("{0} must be an absolute path")]
    Relative(PathBuf),
    #[error("cannot use {path}: {cause}")]
    Unreadable { path: PathBuf, cause: io::Error },
    #[error("{0} is not an executable file")]
    NotExecutable(PathBuf),
    #[error("{path} belongs to the user {uid}, who could change the script; give it to root")]
    Owner { path: PathBuf, uid: u32 },
    #[error("other users may write to {0}, and could change the script; run `chmod go-w` on it")]
    Writable(PathBuf),
}

/// Checks the script, and all directories and links that lead to it.
pub fn check(script: &Path) -> Result<(), UnsafeScript> {
    if !script.is_absolute() {
        return Err(UnsafeScript::Relative(script.to_owned()));
    }
    // This also fails for a loop of links.
    let file = fs::metadata(script).map_err(unreadable(script))?;
    if !file.is_file() || file.mode() & 0o111 == 0 {
        return Err(UnsafeScript::NotExecutable(script.to_owned()));
    }
    check_owners(script)
}

fn check_owners(whole: &Path) -> Result<(), UnsafeScript> {
    for path in whole.ancestors() {
        let found = fs::symlink_metadata(path).map_err(unreadable(path))?;
        if ![0, users::own()].contains(&found.uid()) {
            return Err(UnsafeScript::Owner { path: path.to_owned(), uid: found.uid() });
        }
        // In a sticky directory, nobody can replace the files of others.
        let is_sticky = found.is_dir() && found.mode() & STICKY != 0;
        if found.is_symlink() {
            let target = fs::read_link(path).map_err(unreadable(path))?;
            // Without its last slash, which would hide that the target is a link too.
            check_owners(&path.with_file_name(target).components().collect::<PathBuf>())?;
        } else if found.mode() & 0o022 != 0 && !is_sticky {
            return Err(UnsafeScript::Writable(path.to_owned()));
        }
    }
    Ok(())
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> UnsafeScript {
    move |cause| UnsafeScript::Unreadable { path: path.to_owned(), cause }
}
