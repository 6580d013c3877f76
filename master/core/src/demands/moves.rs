//! Moves kept room to agents whose tasks end much sooner, and gives it up behind tasks that may never end.
//!
//! Only waits are compared with each other, so the rules are the same for tasks of seconds and of hours.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{EarmarkId, Priority, State},
    pass::Pass,
    pending::{Obstacle, PendingDemand, Right},
    placement::{Choice, Search, Source},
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

/// An estimate is rough and a move loses what was collected, so other agents have to be this many times better.
const GAIN_MIN: u32 = 3;
/// A pass compares no more demands after it has looked at this many agents and tasks for them.
pub(super) const STEPS_MAX: usize = 500;

/// The present wait of a group of earmarks, which other agents have to beat.
pub(super) struct Comparison<'a> {
    pub(super) group: &'a [EarmarkId],
    present: Wait,
    /// No estimate for other agents counts as shorter than this. It grows with each move, so that new tasks cannot
    /// attract a demand for ever.
    estimate_min: Duration,
    /// Whether users may have seen a latest start. If so, the start may only become earlier.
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
    /// The demands that still collect room and are due for a comparison, the most overdue first.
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

    /// Compares the agents of one demand's earmarks with others. It stops once the pass has reached `steps_max`.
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
            // The later groups wait less, so they would not find better agents either.
            may_move = false;
            if is_expired || is_away || present.time == Duration::MAX {
                self.remove_earmark(group[0], &mut changes);
                // An expired demand pauses, or it would keep the same room idle again. Behind an old task, it needs no
                // pause, because the search avoids such tasks.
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

    /// The groups of earmarks that may move, each with its wait.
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

    /// Whether the demand keeps room while it waits for tasks, instead of for earlier earmarks.
    fn is_idling(&self, waiting: &PendingDemand) -> bool {
        let waits_for_tasks = |id: &EarmarkId| {
            let earmark = &self.earmarks[*id];
            earmark.state < State::Returning && self.earmarks.ids_on(&earmark.agent).next() == Some(*id)
        };
        self.earmarks.of(waiting).any(|earmark| !earmark.collected().is_empty())
            && waiting.earmarks.iter().any(waits_for_tasks)
    }

    /// Returns `None` if the search finds nothing, or only agents that the group already has.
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
        let search =
            Search { framework, waiting, priority, source: Source::OtherFrameworks, comparison: Some(comparison) };
        let choices = self.choose_agents(cluster, pass, &search, waiting.tasks_at_once()).ok()?;
        let present: BTreeSet<_> = self.earmarks.in_group(comparison.group).map(|earmark| &earmark.agent).collect();
        if choices.iter().all(|choice| present.contains(&choice.agent)) {
            return None;
        }
        Some(choices)
    }
}
