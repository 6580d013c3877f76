//! A registry whose writes wait, or fail, at the test's word.

use coordination::{Candidate, Embedded, Error, LeaderState, Log, Pending, Store, Term, TermError};
use proto_types::registry::RegistryChange;
use std::{
    io::ErrorKind,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
};
use tokio::sync::{RwLock, watch};

/// What the test says to the registry.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    /// Whoever holds it for writing keeps writes from being done.
    pub(crate) shut: RwLock<()>,
    /// The next write fails.
    pub(crate) broken: AtomicBool,
    /// No term can begin.
    pub(crate) lost: AtomicBool,
    /// None can until there is room on the disk again.
    pub(crate) full: AtomicBool,
    /// How many could not for want of it.
    pub(crate) refused: AtomicU32,
}

/// An embedded registry behind a gate.
pub(crate) struct Gated {
    store: Embedded,
    gate: Arc<Gate>,
}

struct GatedLog {
    log: Box<dyn Log>,
    gate: Arc<Gate>,
}

impl Gated {
    pub(crate) fn new(directory: &Path, gate: &Arc<Gate>) -> Self {
        Self { store: Embedded::new(directory), gate: Arc::clone(gate) }
    }
}

impl Store for Gated {
    fn begin(&self, candidate: Candidate) -> Pending<'_, Result<Term, Error>> {
        Box::pin(async {
            if self.gate.lost.load(Ordering::SeqCst) {
                return Err(Error::Stopped);
            }
            if self.gate.full.load(Ordering::SeqCst) {
                self.gate.refused.fetch_add(1, Ordering::SeqCst);
                return Err(Error::Directory { path: "registry".into(), source: ErrorKind::StorageFull.into() });
            }
            let term = self.store.begin(candidate).await?;
            let log = GatedLog { log: term.log, gate: Arc::clone(&self.gate) };
            Ok(Term { log: Box::new(log), ..term })
        })
    }

    fn leader(&self) -> Option<watch::Receiver<LeaderState>> {
        None
    }
}

impl Log for GatedLog {
    fn append(&mut self, changes: Vec<RegistryChange>) -> Pending<'_, Result<(), TermError>> {
        Box::pin(async {
            let _open = self.gate.shut.read().await;
            if self.gate.broken.swap(false, Ordering::SeqCst) {
                return Err(TermError::Unwritten("the disk is full".into()));
            }
            self.log.append(changes).await
        })
    }

    fn compact(&mut self, snapshot: Vec<RegistryChange>) -> Pending<'_, Result<(), TermError>> {
        self.log.compact(snapshot)
    }

    fn wants_compaction(&self) -> bool {
        self.log.wants_compaction()
    }

    fn close(self: Box<Self>) -> Pending<'static, ()> {
        self.log.close()
    }
}
