//! Handles schedulers that set no demands, such as those written for earlier versions of Proffer. The master cannot
//! know what such a scheduler waits for, so it kills no tasks on that scheduler's behalf. Instead, the master does not
//! lend the guarantee of the scheduler's role to other roles. It also asks pools to [free some resources on
//! trial](super::trials).

use super::{Planner, change::ClusterChange, trials::Trial};
use crate::{roles::ancestors, state::cluster::Cluster};
use proto_types::time::Monotonic;
use std::collections::BTreeSet;

/// The state of a scheduler that sets no demands, in one role.
#[derive(Debug, Default)]
pub(super) struct Undeclared {
    /// Whether the scheduler may be waiting for resources. This is true if the scheduler takes offers, and has not set
    /// demands in the time that a new session gets for that.
    pub(super) may_wait: bool,
    pub(super) trial: Trial,
    /// Since when the role has been unable to get its whole guarantee, because too few resources are free.
    pub(super) unmet_since: Option<Monotonic>,
}

impl Planner {
    /// Finds the schedulers that set no demands. Also tells the master not to lend the guarantees of their roles,
    /// because such schedulers could not get lent resources back.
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
