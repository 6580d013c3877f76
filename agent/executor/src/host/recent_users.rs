//! Users that were just looked up. A lookup reads several files on another thread, which is too slow for each short task.

use super::users::{Account, Error, find_other};
use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// How late a change in a directory service takes effect at most.
const AGE_MAX: Duration = Duration::from_secs(1);

/// A change of these takes effect immediately.
const FILES: [&str; 2] = ["/etc/passwd", "/etc/group"];

static RECENT: Mutex<Recent> = Mutex::new(Recent(BTreeMap::new()));

#[derive(Debug)]
struct Recent(BTreeMap<String, (Moment, Option<Account>)>);

#[derive(Debug, Clone, Copy)]
struct Moment {
    time: Instant,
    files: FileVersions,
}

/// The inode, length and time of change of each of [`FILES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileVersions([Option<(u64, u64, i64, i64)>; 2]);

impl FileVersions {
    pub(crate) fn now() -> Self {
        let version = |file: fs::Metadata| (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
        Self(FILES.map(|path| fs::metadata(path).ok().map(version)))
    }
}

/// Like [`find_other`], without holding up the thread: the answer of a directory service may take long.
pub(crate) async fn look_up_other(name: String) -> Result<Option<Account>, Error> {
    let now = Moment::now();
    if let Some(known) = recent().get(&name, now) {
        return Ok(known);
    }
    let asked = name.clone();
    let account = tokio::task::spawn_blocking(move || find_other(&asked)).await??;
    recent().insert(name, now, account.clone());
    Ok(account)
}

fn recent() -> MutexGuard<'static, Recent> {
    RECENT.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Recent {
    fn get(&self, name: &str, now: Moment) -> Option<Option<Account>> {
        self.0.get(name).filter(|(found, _)| found.holds_at(now)).map(|(_, account)| account.clone())
    }

    fn insert(&mut self, name: String, now: Moment, account: Option<Account>) {
        self.0.retain(|_, (found, _)| found.holds_at(now));
        self.0.insert(name, (now, account));
    }
}

impl Moment {
    fn now() -> Self {
        Self { time: Instant::now(), files: FileVersions::now() }
    }

    fn holds_at(self, now: Self) -> bool {
        self.files == now.files && now.time < self.time + AGE_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_looked_up_again_after_a_while_or_a_change() {
        let mut recent = Recent(BTreeMap::new());
        let now = Moment::now();
        recent.insert("ann".to_owned(), now, None);
        assert_eq!([recent.get("ann", now), recent.get("bob", now)], [Some(None), None]);
        assert_eq!(recent.get("ann", Moment { files: FileVersions([Some((0, 0, 0, 0)); 2]), ..now }), None);
        let later = Moment { time: now.time + AGE_MAX, ..now };
        assert_eq!(recent.get("ann", later), None);
        recent.insert("bob".to_owned(), later, None);
        assert_eq!(recent.0.len(), 1);
    }
}
