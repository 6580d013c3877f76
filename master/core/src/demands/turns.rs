//! Gives schedulers that set no demands a turn at getting resources.
//!
//! Such a scheduler only gets resources that no earmark keeps, so it could starve while earmarks take everything that
//! becomes free. Therefore, when an earmark ends, its framework makes no new earmark for twice as long as that earmark
//! had waited. This pause is the turn of the schedulers without demands.
//!
//! There is one turn for the whole cluster. If frameworks paused at different times, the earmarks of one would take the
//! resources that another one leaves.

use super::{
    Planner,
    earmark::{EarmarkId, Priority},
    fair_shares::FairShares,
    pending::PendingDemand,
};
use proto_types::{AgentId, FrameworkId, ResourceName, Resources, Scalar, time::Monotonic};

/// A turn lasts this many times as long as the ended earmark had waited. That wait is shorter than a task's run time,
/// so a turn of only one wait could be over before any task ends.
const TURN_IN_WAITS: u32 = 2;
/// The earmarks of other frameworks can prolong a turn. But a framework pauses for at most this many times as long as
/// its own earmark had waited.
const YIELD_IN_WAITS_MAX: u32 = 3;

#[derive(Debug)]
pub(super) struct Turn {
    until: Monotonic,
    /// The agent of the earmark that ended last.
    agent: AgentId,
}

impl Planner {
    /// Begins or prolongs a turn for the schedulers without demands. This runs when an earmark ends, either because a
    /// task has used the earmark or because the scheduler has left it unused.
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

    /// Ends the turn early if a scheduler without demands declines at least one CPU on the agent where the last earmark
    /// ended. That scheduler has shown that it does not need the resources, so other frameworks need not wait for it.
    pub(crate) fn end_turn(&mut self, agent: &AgentId, framework: &FrameworkId, refused: &Resources) {
        if self.turn.as_ref().is_some_and(|turn| turn.agent == *agent)
            && !self.has_declared(framework)
            && refused.scalar(&ResourceName::Cpus) >= Scalar::from_units(1)
        {
            self.turn = None;
        }
    }

    /// Whether the demand must wait because the schedulers without demands have their turn. The demand does not wait if
    /// its framework has a smaller fraction of its fair share than all of those schedulers.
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
