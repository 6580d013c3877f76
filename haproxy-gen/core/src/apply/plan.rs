//! Compares HAProxy's state with the model, and plans the commands or the reload that make them equal.

use super::{Batch, Drains, Running, maps::maps, servers::servers};
use crate::{
    model::Model,
    render::{Change, Rendered, Topology},
};
use proto_types::time::Monotonic;
use std::{fmt, time::Duration};

/// The work that brings HAProxy up to date. It is empty if HAProxy matches the model.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The commands that update the servers, and the maps too if no reload is needed. The caller sends them in order,
    /// and also writes the configuration file, so that a restart gives the same state.
    ///
    /// Send deletions last, and only for servers that no session uses: see [`Batch::take_deletions`] and
    /// [`super::servers_in_use`].
    pub batches: Vec<Batch>,
    /// The reasons for a reload, if commands are not enough. The servers of existing backends are updated without
    /// waiting for the reload.
    pub reload: Vec<Reason>,
}

impl Plan {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.reload.is_empty()
    }
}

/// A reason why HAProxy must reload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// HAProxy's current configuration is unknown.
    Unknown,
    /// A section of the configuration was added, changed or removed.
    Section(Change),
    /// HAProxy lacks this backend, so it does not run the configuration that it was given.
    Missing(String),
    /// A certificate or another file that the configuration names has changed.
    Files,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unknown => f.write_str("HAProxy's current configuration is unknown"),
            Self::Section(change) => change.fmt(f),
            Self::Missing(backend) => write!(f, "HAProxy has no backend {backend}"),
            Self::Files => f.write_str("certificates or other files changed"),
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Applied<'a> {
    /// The topology of the configuration that HAProxy loaded last, if that is known.
    pub topology: Option<&'a Topology>,
    /// The directory of the maps.
    pub directory: &'a str,
}

/// Plans the changes from `running` to `model`. A server that the model lacks may keep its sessions for
/// `drain_timeout`.
///
/// The plan starts from the state that HAProxy reports, so it also repairs manual changes and lost commands.
#[must_use]
pub fn plan(
    running: &Running,
    model: &Model,
    rendered: &Rendered,
    applied: Applied<'_>,
    drains: &mut Drains,
    now: Monotonic,
    drain_timeout: Duration,
) -> Plan {
    let reload = reload_reasons(running, model, rendered, applied);
    drains.keep_only(running);
    let mut groups = Vec::new();
    for service in model.services.values().filter(|service| running.backends.contains(&service.name)) {
        let options = rendered.server_options.get(&service.name).map_or("", String::as_str);
        groups.extend(servers(service, options, running, drains, now, drain_timeout));
    }
    // Before the reload, new entries in the maps could name backends that do not exist yet.
    if reload.is_empty() {
        groups.extend(maps(&rendered.maps, running, applied.directory));
    }
    groups.retain(|group| !group.is_empty());
    Plan { batches: Batch::pack(groups), reload }
}

fn reload_reasons(running: &Running, model: &Model, rendered: &Rendered, applied: Applied<'_>) -> Vec<Reason> {
    let Some(topology) = applied.topology else {
        return vec![Reason::Unknown];
    };
    let changes = rendered.topology.changes_since(topology);
    if !changes.is_empty() {
        return changes.into_iter().map(Reason::Section).collect();
    }
    let missing = model.services.keys().filter(|name| !running.backends.contains(*name));
    missing.map(|name| Reason::Missing(name.clone())).collect()
}
