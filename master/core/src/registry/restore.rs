//! Detects that the registry was restored from a backup. The sign is that an agent or a scheduler has seen a later
//! epoch than the registry knows.

use crate::{Body, Master, state::ids::epoch_of};
use proto_types::{Epoch, Principal, link::Registration, registry::Fact};

/// An epoch that is more than this far ahead can only come from damaged data. The limit is large, because the
/// replacement of a lost registry starts with the number of hours since 1970 as its epoch.
const STEP_MAX: u64 = 1 << 32;

impl Master {
    /// Whether the agent has registered with a later leader, or with another master in this epoch.
    pub(crate) fn knows_later_leader(&self, registration: &Registration) -> bool {
        if registration.epoch != self.epoch {
            return registration.epoch > self.epoch;
        }
        let Some(id) = &registration.id else { return false };
        match self.agents.get(id) {
            Some(agent) => !agent.known,
            None => self.ids.has_not_issued(id),
        }
    }

    /// Whether the epoch is so far ahead that no master can have reached it.
    pub(crate) fn is_impossible_epoch(&self, epoch: Epoch) -> bool {
        epoch.0.saturating_sub(self.epoch.0) > STEP_MAX
    }

    /// Ends the term, because an agent or scheduler has seen the epoch `seen`, which this registry does not know.
    ///
    /// Either another master leads, or the registry was restored from a backup. If another master leads, the write to
    /// the log fails, and that ends the term. After a restore, the write succeeds. The next term then gets a higher
    /// epoch than `seen`, and adopts the agents and frameworks that the registry has lost.
    pub(crate) fn on_later_epoch(&mut self, principal: &Principal, seen: Epoch) {
        if self.later_epoch.is_some_and(|known| known >= seen) || self.is_impossible_epoch(seen) {
            return;
        }
        self.later_epoch = Some(seen);
        self.cancel_volume_removals();
        let written = self.out.append(principal, Fact::ClusterAdopted { above: seen });
        self.out.push(Some(written), Body::EndTerm(seen));
    }

    /// Returns the latest epoch in which one of these ids was issued.
    pub(crate) fn latest_epoch<'a>(ids: impl IntoIterator<Item = &'a str>) -> Option<Epoch> {
        ids.into_iter().filter_map(epoch_of).max()
    }
}
