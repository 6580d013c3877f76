//! The plan.

use super::{Batch, Drains, Running, maps::maps, servers::servers};
use crate::{
    model::Model,
    render::{Change, Rendered, Topology},
};
use proto_types::time::Monotonic;
use std::{fmt, time::Duration};

/// What is to be done. If it is nothing, HAProxy is as it is wanted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// These exchanges bring the servers there, in order, and the maps too if no reload is needed. The file is to be written
    /// as well, so that a restart agrees. Send deletions last, and only for servers that no session uses: see
    /// [`Batch::take_deletions`] and [`super::servers_in_use`].
    pub batches: Vec<Batch>,
    /// Why the file is to be written and read anew; none if commands suffice. Servers of services that HAProxy has already
    /// do not wait for it.
    pub reload: Vec<Reason>,
}

impl Plan {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty() && self.reload.is_empty()
    }
}

/// Why commands do not suffice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// It is not known with which configuration HAProxy runs.
    Unknown,
    /// A section is not as it was.
    Section(Change),
    /// HAProxy lacks a backend that it should have: it runs with another configuration than it was given.
    Missing(String),
    /// Certificates or other files that the configuration names are not as they were.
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
    /// The topology of the last configuration that it read; none if that is not known.
    pub topology: Option<&'a Topology>,
    /// The directory of the maps.
    pub directory: &'a str,
}

/// Plans the way from what runs to what is wanted. What an operator's hand or a lost command changed is set right too:
/// the plan follows from HAProxy's own word, not from what was once sent. A server that is not wanted any more may keep its
/// sessions for as long as `drain_timeout`.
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
    let reload = reasons(running, model, rendered, applied);
    drains.keep_only(running);
    let mut groups = Vec::new();
    for service in model.services.values().filter(|service| running.backends.contains(&service.name)) {
        let options = rendered.server_options.get(&service.name).map_or("", String::as_str);
        groups.extend(servers(service, options, running, drains, now, drain_timeout));
    }
    // Before a reload they might lead to backends that are not there yet.
    if reload.is_empty() {
        groups.extend(maps(&rendered.maps, running, applied.directory));
    }
    groups.retain(|group| !group.is_empty());
    Plan { batches: Batch::pack(groups), reload }
}

fn reasons(running: &Running, model: &Model, rendered: &Rendered, applied: Applied<'_>) -> Vec<Reason> {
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
