//! A directory that all tasks and executors of one Unix user share on an agent, across frameworks.

use super::make_traversable;
use crate::{host::users::Owner, layout::Layout};
use nix::unistd::{User, getegid, geteuid};
use std::{
    fs::{self, DirBuilder},
    io::{self, ErrorKind},
    os::unix::fs::{DirBuilderExt, MetadataExt, chown},
    path::{Path, PathBuf},
    time::Duration,
};

/// The name of the shared directory that stands for the cache. Older agents share it only within a framework.
pub const NAME: &str = "proffer-cache";
/// The variable with which a custom executor finds the cache.
pub const VARIABLE: &str = "PROFFER_CACHE";

const FILES: &str = "files";
/// Has a file for each framework that has used the cache.
const FRAMEWORKS: &str = "frameworks";

/// The cache of the user with this number.
pub(super) fn files(layout: &Layout, user: &str) -> PathBuf {
    layout.user_caches().join(user).join(FILES)
}

/// Whether a user may have a cache. Everybody may run tasks as `nobody`, and could read and replace what is in it.
#[must_use]
pub fn is_personal(owner: Owner) -> bool {
    User::from_name(access::NOBODY).is_ok_and(|nobody| nobody.is_none_or(|nobody| nobody.uid.as_raw() != owner.uid))
}

/// Creates a user's cache if it is missing, and keeps it while the framework has sandboxes. Returns its path.
/// Without an `owner`, it is that of the agent's own user.
///
/// # Errors
/// Those of the file system.
pub fn open(layout: &Layout, owner: Option<Owner>, framework: &str) -> io::Result<PathBuf> {
    let owner = owner.unwrap_or(Owner { uid: geteuid().as_raw(), gid: getegid().as_raw() });
    let place = layout.user_caches().join(owner.uid.to_string());
    make_traversable(&place)?;
    DirBuilder::new().recursive(true).mode(0o700).create(place.join(FRAMEWORKS))?;
    fs::write(place.join(FRAMEWORKS).join(framework), "")?;
    let files = place.join(FILES);
    match DirBuilder::new().mode(0o700).create(&files) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        made => made?,
    }
    if files.metadata()?.uid() != owner.uid {
        chown(&files, Some(owner.uid), Some(owner.gid))?;
    }
    Ok(files)
}

/// Whether one of the frameworks that have used the cache at `place` passes this test, or the disk gives no answer.
pub fn has_framework(place: &Path, test: impl Fn(&str) -> bool) -> bool {
    let passes =
        |entry: io::Result<fs::DirEntry>| entry.map_or(true, |entry| test(&entry.file_name().to_string_lossy()));
    fs::read_dir(place.join(FRAMEWORKS)).map_or(true, |mut frameworks| frameworks.any(passes))
}

/// Whether a framework that has used the cache at `place` still has sandboxes, or has asked for it within `recent`.
/// Forgets the other frameworks. If the disk gives no answer, the cache counts as used.
#[must_use]
pub fn is_used(layout: &Layout, place: &Path, recent: Duration) -> bool {
    let Ok(frameworks) = fs::read_dir(place.join(FRAMEWORKS)) else { return true };
    let has_left = |framework: &fs::DirEntry| {
        let age = framework.metadata().and_then(|file| file.modified()).ok().and_then(|time| time.elapsed().ok());
        let is_absent = |all: PathBuf| all.join(framework.file_name()).try_exists().is_ok_and(|exists| !exists);
        age.is_some_and(|age| age >= recent) && is_absent(layout.sandboxes()) && is_absent(layout.executor_sandboxes())
    };
    let is_forgotten = |framework: &fs::DirEntry| has_left(framework) && fs::remove_file(framework.path()).is_ok();
    frameworks.filter(|framework| !framework.as_ref().is_ok_and(is_forgotten)).count() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_is_used_until_its_last_framework_has_no_sandbox() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let [first, second] = ["a", "b"].map(|framework| open(&layout, None, framework).unwrap());
        assert_eq!(first, second);
        assert_eq!(first.metadata().unwrap().mode() & 0o777, 0o700);

        let place = first.parent().unwrap();
        assert!(is_used(&layout, place, Duration::from_secs(600)), "its sandbox is still being made");
        fs::create_dir_all(layout.executor_sandboxes().join("b")).unwrap();
        assert!(is_used(&layout, place, Duration::ZERO));
        fs::remove_dir_all(layout.executor_sandboxes()).unwrap();
        assert!(!is_used(&layout, place, Duration::ZERO));
    }
}
