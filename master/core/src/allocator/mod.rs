//! The allocator decides which framework is offered which resources.
//!
//! An allocation round looks at the agents that have changed since the last round. It looks at unchanged agents only if
//! a framework wants offers again, or if a role's headroom has grown. Headroom is how much more a role may get under
//! the limits and guarantees.
//!
//! Sometimes the allocator may not offer an agent's resources to a framework, for example because of a filter or a
//! limit. It records that as a refusal. Later rounds skip the framework on that agent until the cause ends, so a round
//! costs nothing if nothing has changed.
//!
//! Each framework and role has a number in the ranking, called its slot, and a refusal is one bit in a set of
//! [`Slots`]. The bit of a role is only set if the bits of all active frameworks below the role are set. A search can
//! then skip the whole role.

mod batch;
mod kept;
mod round;
mod rules;
mod search;
mod skipped_frameworks;
mod waiting;

pub(crate) use batch::Batch;
pub(crate) use rules::{Headroom, WhyNot, offerable};
pub(crate) use skipped_frameworks::Refusals;

use crate::{
    Master,
    demands::Planner,
    roles::slots::{Slot, Slots},
};
use proto_types::{AgentId, FrameworkId, OfferId, Role, resources::Quantities, time::Monotonic};
use round::Round;
use std::collections::BTreeSet;
use waiting::Waiting;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RoundReport {
    pub agents: usize,
    /// How many frameworks wanted offers again.
    pub frameworks: usize,
    pub offers: usize,
}

/// The state that the allocator remembers between rounds. In addition, each agent stores its own [`Refusals`].
#[derive(Debug, Default)]
pub(crate) struct Allocator {
    /// The frameworks that rounds skip on every agent. Such a framework has let offers expire, holds as many offers as
    /// it can take, has used up its budget, or is in a role that has too little headroom.
    parked: Slots,
    waiting: Waiting,
    /// The unreserved free resources of the cluster after the last round.
    free: Quantities,
    /// The counter [`crate::roles::Roles::need_changes`], as it was when the last round began to offer free resources.
    /// If the counter has grown since then, the resources that must stay free for guarantees have changed.
    need_changes: u64,
}

impl Allocator {
    /// Whether a role that is blocked by other roles' guarantees may be allowed more than in the last round. This can
    /// happen if the unmet guarantees have changed, or if more resources are free.
    pub(crate) fn may_have_more_headroom(&self, master: &Master) -> bool {
        !self.waiting.behind_guarantees.is_empty()
            && (self.need_changes != master.roles.need_changes() || !master.agents.free.fits_in(&self.free))
    }

    /// Removes and returns the waiting frameworks in `roles` whose role now has enough headroom for an offer.
    fn take_unblocked(&mut self, master: &Master, roles: &BTreeSet<Role>) -> Vec<(FrameworkId, Slot)> {
        let mut woken = Vec::new();
        for role in roles {
            let room = master.as_cluster().room(role);
            self.waiting.review(role, &room, |id| {
                let starved = master.frameworks.get(id).is_some_and(|found| master.is_starved(found, role, &room));
                if !starved {
                    woken.extend(master.roles.active_slot(role, id).map(|slot| (id.clone(), slot)));
                }
                starved
            });
        }
        woken
    }

    /// Wakes the frameworks that other roles' guarantees no longer block. This runs when an offer has reduced an unmet
    /// guarantee during a round. The woken frameworks take part in the rest of this round. The next round offers them
    /// the agents that this round has already visited.
    fn wake_behind_guarantees(&mut self, master: &mut Master) {
        let roles = self.waiting.behind_guarantees.clone();
        for (id, slot) in self.take_unblocked(master, &roles) {
            self.parked.remove(master.roles.ranking().ancestors(slot));
            master.frameworks.dirty.insert(id);
        }
        // The roles stay in the set, because the next round still has to try the agents that wait for these
        // roles' headroom.
        self.waiting.behind_guarantees = roles;
    }
}

impl Master {
    pub(crate) fn on_allocate(&mut self) {
        self.plan(Planner::place_outdated_guarantees);
        let mut allocator = std::mem::take(&mut self.allocator);
        self.last_round = Round::run(self, &mut allocator);
        self.allocator = allocator;
    }

    /// Forgets which frameworks can get no offer of the agent. This is needed after a change that [`Refusals`] cannot
    /// notice by itself, such as new attributes or a reservation for a period.
    pub(crate) fn forget_refusals(&mut self, id: &AgentId) {
        if let Some(agent) = self.agents.change_unseen(id) {
            std::mem::take(&mut agent.refusals).clear(id, &mut self.allocator.waiting);
        }
    }

    pub(crate) fn leave_role(&mut self, role: &Role, framework: &FrameworkId) {
        self.plan(|planner, _| planner.forget_demands_in(role, framework));
        self.roles.unsubscribe(role, framework);
        self.allocator.waiting.remove_framework(role, framework);
        if self.roles.get(role).is_none_or(|node| node.frameworks().next().is_none()) {
            self.allocator.waiting.remove_role(role);
        }
    }

    /// Rescinds an expired offer, and pauses offers to its framework so that other frameworks get the resources first.
    pub(crate) fn on_offer_expired(&mut self, id: &OfferId, expired: Monotonic) {
        let Some(offer) = self.offers.get(id).cloned() else { return };
        self.rescind([id.clone()]);
        self.back_off_after_expiry(&offer, Monotonic(expired.0.saturating_sub(self.config.offer_timeout)));
    }
}
