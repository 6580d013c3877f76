//! Shares the current zone with the DNS and HTTP handlers.

use arc_swap::ArcSwap;
use haproxy_gen::source::Snapshot;
use haproxy_gen_dns_core::{Name, Origin, Zone};
use proto_types::problem::Problem;
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::watch;
use web_console::Ticks;

#[derive(Debug, Clone)]
pub(crate) struct Names {
    pub(crate) zone: Zone,
    /// The apps that they follow from.
    pub(crate) snapshot: Arc<Snapshot>,
    /// The origins that have answered, and whose hosts have been looked up since.
    pub(crate) loaded: BTreeSet<Origin>,
    /// The current problems, the worst first.
    pub(crate) problems: Vec<Problem>,
}

impl Names {
    /// Whether the zone has the names of all apps.
    pub(crate) fn are_complete(&self) -> bool {
        self.loaded.contains(&Origin::Marathon)
    }

    /// Whether this name has no other records than those in the zone.
    pub(crate) fn knows(&self, name: &Name) -> bool {
        let options = self.zone.options();
        self.are_complete()
            && (self.loaded.contains(&Origin::Master) || !options.is_of_machine(name))
            && (self.loaded.contains(&Origin::Tasks) || !options.is_of_discovered_task(name))
    }
}

/// The latest names, for the DNS and HTTP handlers.
#[derive(Debug, Clone)]
pub(crate) struct PublishedNames {
    names: Arc<ArcSwap<Names>>,
    changes: watch::Sender<()>,
}

impl PublishedNames {
    pub(crate) fn new(names: Names) -> Self {
        Self { names: Arc::new(ArcSwap::from_pointee(names)), changes: watch::Sender::default() }
    }

    pub(crate) fn show(&self, names: Names) {
        self.names.store(Arc::new(names));
        self.changes.send_replace(());
    }

    pub(crate) fn read(&self) -> Arc<Names> {
        self.names.load_full()
    }

    /// One tick whenever names are shown.
    pub(crate) fn ticks(&self) -> Ticks {
        web_console::ticks(self.changes.subscribe())
    }
}
