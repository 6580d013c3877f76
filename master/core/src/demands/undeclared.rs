//! Schedulers that set no demands, such as those of earlier releases. Nobody knows what they wait for, so no task is
//! killed for them. Instead, their guarantees are not lent, and pools release workers to them on [trial](super::trials).

use super::{Planner, change::ClusterChange, trials::Trial};
use crate::{roles::ancestors, state::cluster::Cluster};
use proto_types::time::Monotonic;
use std::collections::BTreeSet;

/// What the master knows of such a scheduler in one role.
#[derive(Debug, Default)]
pub(super) struct Undeclared {
    /// Whether it takes offers, and has had the time to set demands.
    pub(super) may_wait: bool,
    pub(super) trial: Trial,
    /// Since when the guarantee of its role is neither used nor free.
    pub(super) unmet_since: Option<Monotonic>,
}

impl Planner {
    /// Finds these schedulers, and the guarantees that they could not take back.
    pub(super) fn find_undeclared(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        let mut before = std::mem::take(&mut self.undeclared);
        let mut unlent = BTreeSet::new();
        if !cluster.roles.has_guarantees() && !self.has_pools() {
            return vec![ClusterChange::SetUnlent(unlent)];
        }
        for (role, id, ..) in cluster.roles.clients() {
            if self.has_declared(id) || cluster.frameworks.get(id).is_none_or(|framework| framework.removed) {
                continue;
            }
            unlent.extend(ancestors(role).filter(|above| cluster.roles.has_guarantee(above)));
            let may_declare = self.lists.get(id).is_some_and(|list| cluster.now.monotonic < list.declare_by);
            let key = (id.clone(), role.clone());
            let mut scheduler = before.remove(&key).unwrap_or_default();
            scheduler.may_wait = !may_declare && cluster.roles.active_slot(role, id).is_some();
            self.undeclared.insert(key, scheduler);
        }
        vec![ClusterChange::SetUnlent(unlent)]
    }
}
