//! Watched nodes, with one watch each: repeated looks at a node must not collect watches.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};
use tokio::sync::mpsc;
use zookeeper_client::{EventType, OneshotWatcher};

/// The watches of a session.
#[derive(Debug)]
pub(super) struct Watches {
    watched: Mutex<BTreeSet<String>>,
    changed: mpsc::UnboundedSender<String>,
}

impl Watches {
    /// Without any watch yet. The receiver gets the paths of watched nodes that changed: one for each watch, so they are
    /// bounded by the requests of this client.
    pub(super) fn new() -> (Self, mpsc::UnboundedReceiver<String>) {
        let (changed, changes) = mpsc::unbounded_channel();
        (Self { watched: Mutex::default(), changed }, changes)
    }

    /// Whether a watch has to be set: there is none on this node yet. It counts as set from now on.
    pub(super) fn wants(&self, path: &str) -> bool {
        self.watched().insert(path.to_owned())
    }

    /// The watch was not set.
    pub(super) fn forget(&self, path: &str) {
        self.watched().remove(path);
    }

    /// Waits for the change that a watch reports, and passes it on.
    pub(super) async fn follow(&self, path: String, watcher: OneshotWatcher) {
        let event = watcher.changed().await;
        self.forget(&path);
        if event.event_type != EventType::Session {
            // Nobody reads it if the client was closed meanwhile.
            let _ = self.changed.send(path);
        }
    }

    fn watched(&self) -> std::sync::MutexGuard<'_, BTreeSet<String>> {
        // No code panics while it holds the lock.
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
