//! Reports when a path may have begun to lead to another file.

use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::{
    collections::BTreeSet,
    ffi::{OsStr, OsString},
    fs, io,
    mem::MaybeUninit,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
};
use tokio::{net::unix::pipe, sync::watch};
use tokio_util::task::AbortOnDropHandle;

/// The kernel follows no more links in one path.
const LINKS_MAX: usize = 40;

/// One inotify instance for any number of paths.
pub(super) struct PathWatch {
    shared: Arc<Shared>,
    _reader: AbortOnDropHandle<()>,
}

struct Shared {
    /// The inotify descriptor. tokio's type for pipes waits for any descriptor.
    events: pipe::Receiver,
    /// The names in all watched paths. Events for other names wake nobody.
    names: Mutex<BTreeSet<OsString>>,
    changes: watch::Sender<()>,
}

impl PathWatch {
    pub(super) fn new() -> io::Result<Self> {
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        let events = pipe::Receiver::from_owned_fd_unchecked(events)?;
        let shared = Arc::new(Shared { events, names: Mutex::default(), changes: watch::Sender::new(()) });
        let reader = tokio::spawn(Arc::clone(&shared).read_events());
        Ok(Self { shared, _reader: AbortOnDropHandle::new(reader) })
    }

    /// The receiver sees a change whenever any watched path may have changed.
    pub(super) fn subscribe(&self) -> watch::Receiver<()> {
        self.shared.changes.subscribe()
    }

    /// Watches the directories and links on the way to a path. Call it again after each change, because the way may be
    /// another one then.
    pub(super) fn add(&self, path: &Path) {
        let mut paths = vec![path.to_owned()];
        let mut seen = BTreeSet::new();
        let mut links = 0;
        while let Some(path) = paths.pop() {
            // A directory is watched before its entry is read, so that no change falls between the two.
            let mut entry = PathBuf::new();
            for component in path.components() {
                entry.push(component);
                let (Some(directory), Some(name)) = (entry.parent(), entry.file_name()) else { continue };
                if !seen.insert(entry.clone()) {
                    continue;
                }
                self.add_entry(directory, name);
                if links < LINKS_MAX
                    && let Ok(target) = fs::read_link(&entry)
                {
                    links += 1;
                    paths.push(directory.join(target));
                }
            }
        }
    }

    fn add_entry(&self, directory: &Path, name: &OsStr) {
        self.shared.names.lock().unwrap_or_else(PoisonError::into_inner).insert(name.to_owned());
        let flags = WatchFlags::CREATE | WatchFlags::MOVED_TO | WatchFlags::ONLYDIR;
        // The directory may be missing, or root may have no watches left. The caller also polls.
        let _ = inotify::add_watch(&self.shared.events, directory, flags);
    }
}

impl Shared {
    async fn read_events(self: Arc<Self>) {
        while self.events.readable().await.is_ok() {
            // The only error is that no event is left, and `readable` then waits for the next one.
            let _ = self.events.try_io(|| self.report_events());
            tokio::task::yield_now().await;
        }
    }

    /// Reads one buffer of events.
    fn report_events(&self) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        let names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            // An event without a name says that others were lost, or that a watched directory is gone.
            if reader.next()?.file_name().is_none_or(|name| names.contains(OsStr::from_bytes(name.to_bytes()))) {
                self.changes.send_replace(());
            }
            if reader.is_buffer_empty() {
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{os::unix::fs::symlink, time::Duration};
    use tokio::time::timeout;

    /// Watches `link/key`, where `link` leads to the directory `etc`, and waits for the report of a change.
    async fn assert_reported(change: impl FnOnce(&Path) -> io::Result<()>) {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        for directory in ["etc", "other"] {
            fs::create_dir(root.join(directory)).unwrap();
            fs::write(root.join(directory).join("key"), "").unwrap();
        }
        symlink("etc", root.join("link")).unwrap();
        let watch = PathWatch::new().unwrap();
        let mut changes = watch.subscribe();
        watch.add(&root.join("link/key"));
        change(root).unwrap();
        timeout(Duration::from_secs(60), changes.changed()).await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn a_file_that_is_renamed_over_the_path_is_reported() {
        assert_reported(|root| fs::rename(root.join("other/key"), root.join("etc/key"))).await;
    }

    #[tokio::test]
    async fn a_file_that_is_moved_away_and_written_again_is_reported() {
        assert_reported(|root| {
            fs::rename(root.join("etc/key"), root.join("etc/key~"))?;
            fs::write(root.join("etc/key"), "")
        })
        .await;
    }

    #[tokio::test]
    async fn a_replaced_directory_behind_a_link_is_reported() {
        assert_reported(|root| {
            fs::rename(root.join("etc"), root.join("old"))?;
            fs::rename(root.join("other"), root.join("etc"))
        })
        .await;
    }

    #[tokio::test]
    async fn other_files_of_the_directory_wake_nobody() {
        let root = tempfile::tempdir().unwrap();
        let watch = PathWatch::new().unwrap();
        let changes = watch.subscribe();
        watch.add(&root.path().join("key"));
        fs::write(root.path().join("other"), "").unwrap();
        while watch.shared.report_events().is_ok() {}
        assert!(!changes.has_changed().unwrap());
    }

    #[tokio::test]
    async fn a_loop_of_links_is_watched_like_any_link() {
        let root = tempfile::tempdir().unwrap();
        symlink("loop/again", root.path().join("loop")).unwrap();
        let watch = PathWatch::new().unwrap();
        let mut changes = watch.subscribe();
        watch.add(&root.path().join("loop/key"));
        fs::remove_file(root.path().join("loop")).unwrap();
        fs::create_dir(root.path().join("loop")).unwrap();
        timeout(Duration::from_secs(60), changes.changed()).await.unwrap().unwrap();
    }
}
