//! Gives schedulers without demands their turn.
//!
//! These schedulers only get room that is not kept. But another framework's earmarks can take all the room that ever
//! becomes free, for example if both want the same few agents. So after an earmark has ended, its framework makes no
//! new one for twice as long as that earmark had waited. All such frameworks pause together, or each would take the
//! room that another one leaves.

use super::{
    Planner,
    earmark::{EarmarkId, Priority},
    fair_shares::FairShares,
    pending::PendingDemand,
};
use proto_types::{AgentId, FrameworkId, ResourceName, Resources, Scalar, time::Monotonic};

/// A turn lasts this many times as long as the earmark has waited. An earmark waits for less than the length of a task,
/// so after a turn of only one wait, the next earmark could always be made before the next task ends.
const TURN_IN_WAITS: u32 = 2;
/// Others can prolong a turn, but a framework yields at most this many times as long as its own earmark has waited.
const YIELD_IN_WAITS_MAX: u32 = 3;

#[derive(Debug)]
pub(super) struct Turn {
    until: Monotonic,
    /// The agent of the earmark that ended last.
    agent: AgentId,
}

impl Planner {
    /// Begins or prolongs a turn when an earmark ends, because a task starts in it or its scheduler has left it unused.
    pub(super) fn begin_turn(&mut self, id: EarmarkId, now: Monotonic) {
        let earmark = &self.earmarks[id];
        let has_had_room = earmark.is_ready() || !earmark.collected().is_empty();
        if id.priority != Priority::FairShare || !has_had_room {
            return;
        }
        let waited = now.since(earmark.made);
        if let Some(list) = self.lists.get_mut(&earmark.framework) {
            list.yields_until = list.yields_until.max(now + waited * YIELD_IN_WAITS_MAX);
        }
        let until = self.turn.as_ref().map_or(now, |turn| turn.until).max(now + waited * TURN_IN_WAITS);
        self.turn = Some(Turn { until, agent: earmark.agent.clone() });
    }

    /// Ends the turn if a scheduler without demands declines a whole CPU on the turn's agent. So an idle scheduler
    /// hardly delays others.
    pub(crate) fn end_turn(&mut self, agent: &AgentId, framework: &FrameworkId, refused: &Resources) {
        if self.turn.as_ref().is_some_and(|turn| turn.agent == *agent)
            && !self.has_declared(framework)
            && refused.scalar(&ResourceName::Cpus) >= Scalar::from_units(1)
        {
            self.turn = None;
        }
    }

    /// Whether the demand must leave the turn to a scheduler without demands, because that scheduler's rank is no
    /// higher than its own.
    pub(super) fn yields_turn(
        &self,
        shares: &FairShares,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        now: Monotonic,
    ) -> bool {
        let own_end = self.lists[framework].yields_until;
        self.turn.as_ref().is_some_and(|turn| now < turn.until.min(own_end))
            && !waiting.demand.service
            && shares.undeclared_rank.is_some_and(|rank| rank <= shares.rank(framework, &waiting.role))
    }
}
