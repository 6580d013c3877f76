//! Moves earmarks to agents whose tasks will end much sooner. Also removes an earmark that waits for tasks
//! which may never end.
//!
//! The rules only compare one wait with another, so they work equally for tasks that take seconds and tasks
//! that take hours.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{EarmarkId, Priority, State, need_of},
    pass::Pass,
    pending::{Obstacle, PendingDemand, Right},
    placement::{Choice, Search},
    sources::rank_of,
    timing::{ANSWER_TIME, REPEAT_EVERY, RETURN_WITHIN, USE_WITHIN},
    wait_times::Wait,
};
use crate::state::cluster::Cluster;
use proto_types::{FrameworkId, time::Monotonic};
use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
    time::Duration,
};

/// An earmark moves only if the wait on other agents is this many times shorter. Estimates are rough, and a moved
/// earmark loses the resources that it has collected.
const GAIN_MIN: u32 = 3;
/// A pass stops looking for better agents for earmarks after this many steps. Each visited agent, task or framework
/// is one step.
pub(super) const STEPS_MAX: usize = 500;

/// How long a group of earmarks has to wait on its present agents. The group moves only to agents with a shorter wait.
pub(super) struct Comparison<'a> {
    pub(super) group: &'a [EarmarkId],
    present: Wait,
    /// An estimated wait on other agents counts as at least this long, and the value grows with each move. Newly
    /// started tasks always get the shortest estimates, so they could otherwise make a demand move for ever.
    estimate_min: Duration,
    /// Whether the master may already have shown users a latest start time for the demand. If so, a move
    /// must not delay that time.
    is_promised: bool,
}

impl Comparison<'_> {
    pub(super) fn accepts(&self, other: Wait) -> bool {
        match (other.is_estimate, self.present.is_estimate) {
            (false, false) => other.time + ANSWER_TIME < self.present.time,
            (true, false) if self.is_promised => false,
            (false, true) => other.time < self.present.time / GAIN_MIN,
            (true, _) => other.time.max(self.estimate_min) < self.present.time / GAIN_MIN,
        }
    }
}

impl Planner {
    /// The demands whose earmarks still lack resources and that are due for a search for better agents. The most
    /// overdue demand comes first.
    pub(super) fn demands_to_compare(&self, now: Monotonic) -> Vec<(FrameworkId, String)> {
        let mut due = BinaryHeap::new();
        for (framework, waiting) in self.demands() {
            let compare_at = waiting.right.and_then(|right| right.compare_at);
            if waiting.collected < waiting.earmarks.len() && compare_at <= Some(now) {
                due.push(Reverse((compare_at, framework, &waiting.demand.id)));
            }
        }
        let first = std::iter::from_fn(|| due.pop()).take(STEPS_MAX / 4);
        first.map(|Reverse((_, framework, id))| (framework.clone(), id.clone())).collect()
    }

    /// Moves the earmarks of one demand to better agents, if there are any. Stops when `pass.steps` reaches
    /// `steps_max`.
    pub(super) fn move_earmarks(
        &mut self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        steps_max: usize,
        framework: &FrameworkId,
        id: &str,
    ) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        if pass.steps >= steps_max {
            return changes;
        }
        let now = cluster.now.monotonic;
        let waiting = &self.lists[framework].waiting[id];
        let mut right = waiting.right.unwrap_or(Right::new(now));
        let estimate_min = right.moved.since(right.since).max(ANSWER_TIME);
        if !self.is_idling(waiting) {
            right.idle_since = now;
        }
        let is_away = now.since(self.lists[framework].seen) >= RETURN_WITHIN;
        let has_idled = now.since(right.idle_since) >= cluster.config.keep_room_for;
        let mut may_move = true;
        let mut is_paused = false;
        for (present, group) in self.longest_waits_first(cluster, pass, waiting) {
            let comparison =
                Comparison { group: &group, present, estimate_min, is_promised: right.compare_at.is_some() };
            let is_expired = has_idled && present.is_estimate && group[0].priority > Priority::Guarantee;
            if may_move
                && !is_expired
                && let Some(choices) = self.better_agents(cluster, pass, framework, id, &comparison)
            {
                self.remove_earmark(group[0], &mut changes);
                self.add_chosen_earmarks(framework, id, group[0].priority, choices, now, &mut changes);
                right.moved = now;
                may_move = pass.steps < steps_max;
                continue;
            }
            // The remaining groups have shorter waits than this group, so they would not find better agents either.
            may_move = false;
            if is_expired || is_away || present.time == Duration::MAX {
                self.remove_earmark(group[0], &mut changes);
                // The demand must pause after its earmark has expired, or a new earmark would keep the same resources
                // idle again. The exception is a wait for a task that may never end, because the next search avoids
                // such tasks anyway.
                is_paused |= is_expired && present.time < Duration::MAX;
            }
        }
        right.compare_at = Some(now + (now.since(right.since) / 8).clamp(REPEAT_EVERY, USE_WITHIN));
        if let Some(waiting) = self.demand_mut(framework, id) {
            waiting.right = Some(right);
            if is_paused {
                waiting.right = None;
                waiting.obstacle = Some(Obstacle::LongTasks);
                waiting.retry_at = now + cluster.config.keep_room_for;
            }
        }
        changes
    }

    /// Returns the demand's groups of earmarks that may move, and how long each group has to wait.
    fn longest_waits_first(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        waiting: &PendingDemand,
    ) -> Vec<(Wait, Vec<EarmarkId>)> {
        let mut waits = Vec::new();
        for group in waiting.groups() {
            if self.may_move(cluster, &group) {
                pass.steps += group.len();
                waits.push((self.wait_of(cluster, &pass.shares, &group), group));
            }
        }
        waits.sort_by_key(|(wait, _)| Reverse(*wait));
        waits
    }

    fn may_move(&self, cluster: Cluster<'_>, group: &[EarmarkId]) -> bool {
        if self.earmarks.in_group(group).all(|earmark| earmark.state >= State::Returning) {
            return false;
        }
        match group[0].priority {
            Priority::Place | Priority::Replacement => false,
            Priority::Guarantee => !self.awaits_victims(cluster, group),
            Priority::Service | Priority::FairShare => true,
        }
    }

    /// Whether the demand keeps resources idle while it waits for running tasks to end. An earmark only counts as
    /// waiting for tasks if it is the first earmark on its agent.
    fn is_idling(&self, waiting: &PendingDemand) -> bool {
        let waits_for_tasks = |id: &EarmarkId| {
            let earmark = &self.earmarks[*id];
            earmark.state < State::Returning && self.earmarks.ids_on(&earmark.agent).next() == Some(*id)
        };
        self.earmarks.of(waiting).any(|earmark| !earmark.collected().is_empty())
            && waiting.earmarks.iter().any(waits_for_tasks)
    }

    /// Searches for agents on which the group would wait less. Returns `None` if the search finds no agents, or only
    /// the group's present agents.
    fn better_agents(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        framework: &FrameworkId,
        id: &str,
        comparison: &Comparison<'_>,
    ) -> Option<Vec<Choice>> {
        let waiting = &self.lists[framework].waiting[id];
        let priority = comparison.group[0].priority;
        let moving = need_of(self.earmarks.in_group(comparison.group));
        let rank = rank_of(&pass.shares, framework, waiting, priority, &moving);
        let search = Search { framework, waiting, priority, rank, comparison: Some(comparison) };
        let choices = self.choose_agents(cluster, pass, &search, waiting.tasks_at_once()).ok()?;
        let present: BTreeSet<_> = self.earmarks.in_group(comparison.group).map(|earmark| &earmark.agent).collect();
        if choices.iter().all(|choice| present.contains(&choice.agent)) {
            return None;
        }
        Some(choices)
    }
}
