//! The names at one moment, for all who answer.

use crate::source::Snapshot;
use arc_swap::ArcSwap;
use haproxy_gen_core::dns::Zone;
use proto_types::problem::Problem;
use std::sync::Arc;
use tokio::sync::watch;
use web_console::Ticks;

/// The names at one moment.
#[derive(Debug, Clone)]
pub(super) struct Names {
    /// All records.
    pub(super) zone: Zone,
    /// The apps that they follow from.
    pub(super) snapshot: Arc<Snapshot>,
    /// The current problems, the worst first.
    pub(super) problems: Vec<Problem>,
}

impl Names {
    /// Whether a name that is not here is nowhere. Before the source has told its apps nobody knows.
    pub(super) fn are_complete(&self) -> bool {
        self.snapshot.apps.is_some()
    }
}

/// Where the last names stand.
#[derive(Debug, Clone)]
pub(super) struct Board {
    names: Arc<ArcSwap<Names>>,
    changes: watch::Sender<()>,
}

impl Board {
    /// Shows the first names.
    pub(super) fn new(names: Names) -> Self {
        Self { names: Arc::new(ArcSwap::from_pointee(names)), changes: watch::Sender::default() }
    }

    /// Shows other names.
    pub(super) fn show(&self, names: Names) {
        self.names.store(Arc::new(names));
        self.changes.send_replace(());
    }

    /// The last names.
    pub(super) fn read(&self) -> Arc<Names> {
        self.names.load_full()
    }

    /// One tick whenever names are shown.
    pub(super) fn ticks(&self) -> Ticks {
        web_console::ticks(self.changes.subscribe())
    }
}
