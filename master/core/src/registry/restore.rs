//! Detects a registry that was restored from a backup, because others have seen later epochs than it knows.

use crate::{Body, Master, state::ids::epoch_of};
use proto_types::{Epoch, Principal, link::Registration, registry::Fact};

/// The largest step from one epoch to the next. A registry that replaced a lost one begins with the hours since 1970, so
/// steps may be large. More than this is no epoch, but damage.
const STEP_MAX: u64 = 1 << 32;

impl Master {
    /// Whether an agent was served by a later leader than this one; or in this epoch, but not by this master.
    pub(crate) fn knows_later_leader(&self, registration: &Registration) -> bool {
        if registration.epoch != self.epoch {
            return registration.epoch > self.epoch;
        }
        let Some(id) = &registration.id else { return false };
        match self.agents.get(id) {
            Some(agent) => !agent.known,
            None => self.ids.has_not_given(id),
        }
    }

    /// Whether no master can have come so far.
    pub(crate) fn is_impossible(&self, epoch: Epoch) -> bool {
        epoch.0.saturating_sub(self.epoch.0) > STEP_MAX
    }

    /// Somebody has seen an epoch that this registry doesn't know. Either another master leads; then nothing can be stored
    /// any more, and the term ends with that. Or the registry was restored from a backup; then the next term begins above
    /// that epoch, and takes in the agents and frameworks that the registry has lost.
    pub(crate) fn on_later_epoch(&mut self, principal: &Principal, seen: Epoch) {
        if self.later_epoch.is_some_and(|known| known >= seen) || self.is_impossible(seen) {
            return;
        }
        self.later_epoch = Some(seen);
        self.cancel_volume_removals();
        let written = self.out.append(principal, Fact::ClusterAdopted { above: seen });
        self.out.push(Some(written), Body::EndTerm(seen));
    }

    /// The latest epoch in which one of these ids was given.
    pub(crate) fn latest_epoch<'a>(ids: impl IntoIterator<Item = &'a str>) -> Option<Epoch> {
        ids.into_iter().filter_map(epoch_of).max()
    }
}
