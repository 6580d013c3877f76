//! The allocator decides which framework is offered which resources.
//!
//! A round looks at the agents that have changed. It looks at other agents only for frameworks that want offers again,
//! and for roles whose headroom has grown. The allocator remembers every refusal until its cause ends, so an idle round
//! costs nothing. A refusal is one bit in a set of [`Slots`]. Such a set contains the slot of a role only if it
//! contains all active frameworks below that role.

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

/// What earlier rounds found out. Each agent keeps its own [`Refusals`].
#[derive(Debug, Default)]
pub(crate) struct Allocator {
    /// The frameworks that cannot get an offer of any agent, because they lack credit, headroom or budget, or have let
    /// offers expire.
    parked: Slots,
    waiting: Waiting,
    /// The unreserved free resources of the cluster after the last round.
    free: Quantities,
    /// The value of [`crate::roles::Roles::need_changes`] before the last round made its ordinary offers.
    need_changes: u64,
}

impl Allocator {
    /// Whether a role waits because of other roles' guarantees, and its headroom may have grown since the last round.
    pub(crate) fn may_have_more_headroom(&self, master: &Master) -> bool {
        !self.waiting.behind_guarantees.is_empty()
            && (self.need_changes != master.roles.need_changes() || !master.agents.free.fits_in(&self.free))
    }

    /// Removes and returns the starved frameworks of these roles that have enough headroom now.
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

    /// An offer has reduced an unmet guarantee during a round. The frameworks that are no longer starved take part in
    /// the rest of this round, and the next round offers them the other agents.
    fn wake_behind_guarantees(&mut self, master: &mut Master) {
        let roles = self.waiting.behind_guarantees.clone();
        for (id, slot) in self.take_unblocked(master, &roles) {
            self.parked.remove(master.roles.ranking().ancestors(slot));
            master.frameworks.dirty.insert(id);
        }
        // The next round still has to try their waiting agents.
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

    /// The agent is lost, or has registered again and may be different now.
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

    /// Rescinds the offer and pauses its framework, so that other frameworks get the resources first.
    pub(crate) fn on_offer_expired(&mut self, id: &OfferId, expired: Monotonic) {
        let Some(offer) = self.offers.get(id).cloned() else { return };
        self.rescind([id.clone()]);
        self.back_off_after_expiry(&offer, Monotonic(expired.0.saturating_sub(self.config.offer_timeout)));
    }
}
