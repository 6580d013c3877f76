//! Detects that the registry was restored from a backup. The sign is that an agent or a scheduler has seen a later
//! epoch than the registry knows.

use crate::{Body, Master, state::ids::epoch_of};
use proto_types::{Epoch, Principal, link::Registration, registry::Fact};

/// The furthest that a reported epoch can be ahead of this master's epoch. A larger difference can only come from
/// damaged data.
///
/// The limit is large, because epochs can jump. When a lost registry is replaced, the new registry starts with the
/// number of hours since 1970 as its epoch.
const STEP_MAX: u64 = 1 << 32;

impl Master {
    /// Whether the agent's registration shows that this master's state is outdated.
    ///
    /// That is the case if the agent has seen a later epoch. It is also the case if the agent has seen this master's
    /// epoch, but has never registered with this master. Another master must then have led with the same epoch.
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

    /// Ends this master's time as the leader, because an agent or a scheduler has seen a later epoch than this master
    /// knows.
    ///
    /// Either another master has become the leader, or the registry was restored from a backup. This function tries to
    /// store a fact, which works in both cases. If another master leads, the write fails, and this master steps down.
    /// After a restore, the write succeeds, and the effect `EndTerm` makes this master step down. The next leader then
    /// gets a higher epoch than `seen`, and adopts the agents and frameworks that the backup lacks.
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
