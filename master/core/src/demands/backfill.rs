//! Implements backfill. While the master keeps resources for a waiting demand, it lends those resources to short tasks
//! that will end before the demand can start.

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

/// At most this many demands in the cluster may borrow kept resources at a time. The demands with the shortest time
/// limits come first.
const BACKFILL_MAX: usize = 32;

impl Planner {
    /// Chooses the demands that may borrow resources which are kept for other demands. Also records, in each earmark,
    /// when the earmark needs its resources back.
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

    /// Orders the demands that may borrow resources by their time limits. The shortest demand of every framework comes
    /// before the second shortest demand of any framework.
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
        // A demand can have the obstacle `NoAgents` because another framework has reserved the agents for a period. The
        // demand may still borrow such agents until the period begins.
        let may_lack_reserved_agents = !self.period_starts.is_empty() && waiting.obstacle == Some(Obstacle::NoAgents);
        waiting.demand.time_limit.is_some()
            && !waiting.demand.all_at_once
            && waiting.is_overdue(now)
            && (waiting.can_use_room() || may_lack_reserved_agents)
    }

    /// The demands that may borrow resources which are kept for other demands. Earlier demands in the list
    /// borrow first.
    pub(crate) fn borrowers(&self) -> &[(FrameworkId, String)] {
        &self.backfill
    }

    /// Returns the start of the period for which another framework has reserved the agent, or the present time if that
    /// period has begun. Returns `None` if no other framework has reserved the agent.
    pub(crate) fn reserved_from(&self, cluster: Cluster<'_>, agent: &AgentId, framework: &FrameworkId) -> Option<Wall> {
        let (owner, _) = cluster.agents.get(agent)?.reserved_for.as_ref()?;
        if owner == framework {
            return None;
        }
        Some(self.period_starts.get(agent).copied().unwrap_or(cluster.now.wall))
    }

    /// Whether the framework has raised a task's time limit on an agent that another framework has reserved. Such a
    /// framework may no longer borrow reserved agents.
    pub(crate) fn delays_periods(&self, framework: &FrameworkId) -> bool {
        self.delaying_periods.contains(framework)
    }

    /// Records that the framework has raised a task's time limit on this agent, and so delays the demands and periods
    /// that wait for the agent. Without this record, the framework could repeatedly borrow resources with a short time
    /// limit, and then raise the limit.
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

    /// Rejects a task that uses borrowed resources if the task could still be running when the lender needs them back.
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
