//! Schedulers that set no demands, such as those of earlier releases. Nobody knows what they wait for, so no task is
//! killed for them. Instead, their guarantees are not lent, and pools release workers to them on [trial](super::trials).

use super::trials::Trial;
use crate::{Master, roles::ancestors};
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

impl Master {
    /// Finds these schedulers, and the guarantees that they could not take back.
    pub(super) fn review_undeclared(&mut self) {
        let is_relevant = self.roles.has_guarantees() || self.demands.has_pools();
        let clients = self.roles.clients().take_while(|_| is_relevant);
        let (mut before, mut unlent) = (std::mem::take(&mut self.demands.undeclared), BTreeSet::new());
        for (role, id, ..) in clients {
            if self.demands.are_declared_by(id) || self.frameworks.get(id).is_none_or(|one| one.removed) {
                continue;
            }
            unlent.extend(ancestors(role).filter(|above| self.roles.has_guarantee(above)));
            let may_declare = self.demands.lists.get(id).is_some_and(|list| self.now.monotonic < list.declare_by);
            let key = (id.clone(), role.clone());
            let mut known = before.remove(&key).unwrap_or_default();
            known.may_wait = !may_declare && self.roles.active_slot(role, id).is_some();
            self.demands.undeclared.insert(key, known);
        }
        self.roles.set_unlent(unlent);
    }
}
