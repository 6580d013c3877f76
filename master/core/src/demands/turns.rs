//! Gives schedulers without demands their turn.
//!
//! A fair share can cover all the room that ever becomes free, such as on the few agents that two frameworks want.
//! These schedulers only get room that is not kept. So whoever has had an earmark makes no new one for twice as long
//! as that one had waited. The frameworks wait together, or they would fill each other's gaps.

use super::{
    Planner,
    earmark::{EarmarkId, Priority},
    fair_shares::FairShares,
    pending::PendingDemand,
};
use proto_types::{AgentId, FrameworkId, ResourceName, Resources, Scalar, time::Monotonic};

/// An earmark waits for less than one task's time. With a turn of only that length, the next one could always be made
/// before the next task ends.
const WAITS: u32 = 2;
/// Others can prolong a turn, but a framework yields at most this many times as long as its own earmark has waited.
const WAITS_MAX: u32 = 3;

#[derive(Debug)]
pub(super) struct Turn {
    until: Monotonic,
    /// Where the last earmark was.
    agent: AgentId,
}

impl Planner {
    /// This earmark ends, because a task starts in it or its scheduler has left it unused.
    pub(super) fn begin_turn(&mut self, id: EarmarkId, now: Monotonic) {
        let earmark = &self.earmarks[id];
        let has_had_room = earmark.is_ready() || !earmark.collected().is_empty();
        if id.priority != Priority::FairShare || !has_had_room {
            return;
        }
        let waited = now.since(earmark.made);
        if let Some(list) = self.lists.get_mut(&earmark.framework) {
            list.yields_until = list.yields_until.max(now + waited * WAITS_MAX);
        }
        let until = self.turn.as_ref().map_or(now, |turn| turn.until).max(now + waited * WAITS);
        self.turn = Some(Turn { until, agent: earmark.agent.clone() });
    }

    /// A scheduler that refuses a whole CPU on the turn's agent has had its turn. So an idle one hardly delays others.
    pub(crate) fn end_turn(&mut self, agent: &AgentId, framework: &FrameworkId, refused: &Resources) {
        if self.turn.as_ref().is_some_and(|turn| turn.agent == *agent)
            && !self.has_declared(framework)
            && refused.scalar(&ResourceName::Cpus) >= Scalar::from_units(1)
        {
            self.turn = None;
        }
    }

    /// Whether the demand waits for a scheduler without demands that has no more of its share than the framework.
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
