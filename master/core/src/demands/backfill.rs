//! Lends kept room to tasks that end before its demand can start.

use super::{
    Planner,
    change::ClusterChange,
    earmark::Priority,
    pending::{Obstacle, PendingDemand},
};
use crate::{
    offers::{
        accept::reject,
        plan::{FieldPath, Step},
    },
    state::cluster::Cluster,
};
use proto_types::{
    AgentId, FrameworkId, Rejection, RejectionKind, TaskInfo,
    time::{Monotonic, Wall},
    wording::span,
};

/// An agent's kept room is offered to at most this many borrowing demands. The shortest tasks come first.
const BACKFILL_MAX: usize = 32;

impl Planner {
    /// Chooses the demands that may borrow kept room, and records until when each earmark can lend its room.
    pub(super) fn plan_backfill(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        self.period_starts.retain(|_, start| *start > cluster.now.wall);
        if self.period_starts.is_empty() {
            self.delaying_periods.clear();
        }
        let borrowers = self.choose_borrowers(cluster.now.monotonic);
        if borrowers.is_empty() && self.backfill.is_empty() {
            return Vec::new();
        }
        self.backfill = borrowers;
        self.to_offer.extend(self.period_starts.keys().cloned());
        for group in self.demands().flat_map(|(_, waiting)| waiting.groups()).collect::<Vec<_>>() {
            let may_lend = !self.backfill.is_empty()
                && self.earmarks.in_group(&group).any(|earmark| !earmark.collected().is_empty())
                && group[0].priority > Priority::Guarantee;
            let start = if may_lend { self.latest_start(cluster, &group) } else { None };
            for id in group {
                self.earmarks[id].start = start;
            }
        }
        Vec::new()
    }

    /// Each framework's shortest demand goes before anybody's second.
    fn choose_borrowers(&self, now: Monotonic) -> Vec<(FrameworkId, String)> {
        let mut ranked = Vec::new();
        for (framework, list) in &self.lists {
            let may_borrow = list.waiting.values().filter(|waiting| self.may_borrow(waiting, now));
            let mut own: Vec<_> = may_borrow.map(|waiting| (waiting.demand.time_limit, &waiting.demand.id)).collect();
            own.sort_unstable();
            for (turn, (time_limit, id)) in own.into_iter().enumerate() {
                ranked.push((turn, time_limit, framework, id));
            }
        }
        ranked.sort_unstable();
        ranked.into_iter().take(BACKFILL_MAX).map(|(.., framework, id)| (framework.clone(), id.clone())).collect()
    }

    fn may_borrow(&self, waiting: &PendingDemand, now: Monotonic) -> bool {
        // Agents that are reserved for a period count as missing, although they can be borrowed until it begins.
        let may_lack_reserved_agents = !self.period_starts.is_empty() && waiting.obstacle == Some(Obstacle::NoAgents);
        waiting.demand.time_limit.is_some()
            && !waiting.demand.all_at_once
            && waiting.is_overdue(now)
            && (waiting.can_use_room() || may_lack_reserved_agents)
    }

    /// The demands that may borrow kept room, in the order in which they get it.
    pub(crate) fn borrowers(&self) -> &[(FrameworkId, String)] {
        &self.backfill
    }

    /// When another framework's period begins on the agent. Returns `None` if the agent is not reserved yet.
    pub(crate) fn reserved_from(&self, cluster: Cluster<'_>, agent: &AgentId, framework: &FrameworkId) -> Option<Wall> {
        let (owner, _) = cluster.agents.get(agent)?.reserved_for.as_ref()?;
        if owner == framework {
            return None;
        }
        Some(self.period_starts.get(agent).copied().unwrap_or(cluster.now.wall))
    }

    /// Whether the framework has raised a time limit on a reserved agent. It then borrows no more of these agents.
    pub(crate) fn delays_periods(&self, framework: &FrameworkId) -> bool {
        self.delaying_periods.contains(framework)
    }

    /// Records which demands and periods the framework has delayed by raising a time limit. It could otherwise keep
    /// borrowing room with a short limit, and then raise that limit.
    pub(crate) fn note_longer_time_limit(
        &mut self,
        cluster: Cluster<'_>,
        framework: &FrameworkId,
        agent: &AgentId,
    ) -> Vec<ClusterChange> {
        if self.reserved_from(cluster, agent, framework).is_some() {
            self.delaying_periods.insert(framework.clone());
        }
        for (_, earmark) in self.earmarks.on(agent).filter(|(_, earmark)| earmark.framework != *framework) {
            let list = self.lists.get_mut(&earmark.framework);
            if let Some(waiting) = list.and_then(|list| list.waiting.get_mut(earmark.purpose.demand()?)) {
                waiting.delayed_by.insert(framework.clone());
            }
        }
        Vec::new()
    }

    /// Refuses a task in lent room if it could still be running when the lender needs that room.
    pub(crate) fn check_backfill(
        &self,
        cluster: Cluster<'_>,
        framework: &FrameworkId,
        at: FieldPath<'_>,
        step: &Step,
        task: &TaskInfo,
    ) -> Result<(), Rejection> {
        let offers = self.earmarks.on(&step.agent).filter_map(|(_, earmark)| earmark.offer.as_ref());
        let lent = offers.filter(|offer| step.offers.contains(&offer.id)).filter_map(|offer| offer.until);
        let Some(until) = lent.chain(self.reserved_from(cluster, &step.agent, framework)).min() else {
            return Ok(());
        };
        let left = cluster.time_until(until);
        if task.successor_of().is_none() && task.max_completion_time.is_some_and(|time| time <= left) {
            return Ok(());
        }
        let message =
            format!("the room is kept for other work, so the task must start now and end within {}", span(left));
        Err(reject(RejectionKind::Conflict, format!("{at}.max_completion_time_ms"), message))
    }
}
