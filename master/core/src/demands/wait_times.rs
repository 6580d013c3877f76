//! Predicts when tasks will end, and when earmarks will have enough resources. A task's time limit gives an upper
//! bound. For a task without a time limit, there is only an estimate.

use super::{
    Planner,
    earmark::{Earmark, EarmarkId, Priority, State, need_of},
    fair_shares::FairShares,
    pending::PendingDemand,
};
use crate::{agents::Agent, state::cluster::Cluster, tasks::Task};
use proto_types::{TaskKey, resources::Quantities, time::Wall};
use std::time::Duration;

/// How long it takes until a task has ended, or until an earmark has enough resources. [`Duration::MAX`] means that
/// this may never happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Wait {
    pub(super) time: Duration,
    /// Whether `time` is an estimate instead of an upper bound.
    pub(super) is_estimate: bool,
}

impl Wait {
    const fn at_most(time: Duration) -> Self {
        Self { time, is_estimate: false }
    }

    const fn about(time: Duration) -> Self {
        Self { time, is_estimate: true }
    }
}

impl Planner {
    pub(crate) fn note_task_length(&mut self, length: Duration) {
        let mean = self.mean_task_length;
        self.mean_task_length = if mean.is_zero() { length } else { (mean * 15 + length) / 16 };
    }

    /// The latest time at which the task will end, if that is known. The time limit counts from the task's latest
    /// status update here. That update comes after the task's start, so the result is never too early.
    pub(crate) fn latest_end(&self, cluster: Cluster<'_>, key: &TaskKey, task: &Task) -> Option<Wall> {
        let kill = self.reclaimed.get(key).copied().or_else(|| *self.victims.get(key)?);
        if let Some(kill) = kill {
            return Some(after(cluster.now.wall, kill.since(cluster.now.monotonic)));
        }
        if task.keep_place().is_some() {
            return None;
        }
        Some(after(task.latest.timestamp, task.info.as_ref()?.max_completion_time?))
    }

    /// The latest time at which all earmarks in `group` will have enough resources. Returns `None` if an earmark waits
    /// for a task whose end is unknown.
    pub(crate) fn latest_start(&self, cluster: Cluster<'_>, group: &[EarmarkId]) -> Option<Wall> {
        let mut latest = cluster.now.wall;
        for &id in group {
            latest = latest.max(self.full_at(cluster, id)?);
        }
        Some(latest)
    }

    /// The latest start time that the master shows to users for the demand. Services and guarantees can still delay
    /// that start. Returns `None` until the planner has first looked for better agents, because that search may move
    /// the earmarks to agents with a later start.
    pub(crate) fn promised_start(&self, cluster: Cluster<'_>, waiting: &PendingDemand) -> Option<Wall> {
        waiting.right?.compare_at?;
        waiting.groups().iter().filter_map(|group| self.certain_start(cluster, group)).min()
    }

    /// Like `latest_start`, but returns `None` if a limit or a guarantee stops an earmark from taking free resources.
    fn certain_start(&self, cluster: Cluster<'_>, group: &[EarmarkId]) -> Option<Wall> {
        if self.earmarks.in_group(group).any(|earmark| earmark.state == State::Bounded) {
            return None;
        }
        self.latest_start(cluster, group)
    }

    fn full_at(&self, cluster: Cluster<'_>, id: EarmarkId) -> Option<Wall> {
        let earmark = &self.earmarks[id];
        let agent = cluster.agents.get(&earmark.agent)?;
        let mut lack = self.lack_of(id, agent);
        if lack.is_empty() || earmark.state >= State::Full {
            return Some(cluster.now.wall);
        }
        let mut ends = Vec::new();
        for (key, task) in cluster.charged_tasks(agent) {
            if let Some(end) = self.latest_end(cluster, key, task) {
                ends.push((end, task));
            }
        }
        ends.sort_by_key(|(end, _)| *end);
        for (end, task) in ends {
            lack.subtract(&agent.keepable(&task.resources(), &earmark.role));
            if lack.is_empty() {
                return Some(end);
            }
        }
        None
    }

    /// The resources that the earmark lacks, given that the earlier earmarks on the same agent get resources first.
    fn lack_of(&self, id: EarmarkId, agent: &Agent) -> Quantities {
        let earmark = &self.earmarks[id];
        let up_to_it = self.earmarks.on(&earmark.agent).take_while(|(other, _)| *other <= id);
        let mut lack = earmark.relevant(&need_of(up_to_it.map(|(_, other)| other)));
        lack.subtract(&agent.keepable(&agent.unused, &earmark.role));
        lack
    }

    /// How long it takes until all earmarks of the group have enough resources.
    pub(super) fn wait_of(&self, cluster: Cluster<'_>, shares: &FairShares, group: &[EarmarkId]) -> Wait {
        if let Some(start) = self.certain_start(cluster, group) {
            return Wait::at_most(cluster.time_until(start));
        }
        let estimates = group.iter().filter_map(|id| self.estimate_wait(cluster, shares, *id));
        Wait::about(estimates.max().unwrap_or_default())
    }

    /// Estimates how long the earmark will wait for the tasks that block it. The estimate is never shorter than the
    /// time that the earmark has already waited.
    fn estimate_wait(&self, cluster: Cluster<'_>, shares: &FairShares, id: EarmarkId) -> Option<Duration> {
        let earmark = &self.earmarks[id];
        let agent = cluster.agents.get(&earmark.agent)?;
        let mut ends = Vec::new();
        for (key, task) in cluster.charged_tasks(agent) {
            ends.push((self.time_left(cluster, shares, key, task, id.priority).time, task));
        }
        ends.sort_by_key(|(time, _)| *time);
        let mut lack = self.lack_of(id, agent);
        let mut time = cluster.now.monotonic.since(earmark.made);
        // `ever_free` includes the resources that earlier earmarks will take, because those resources become free again
        // when the tasks of those earmarks end.
        let mut ever_free = agent.keepable(&agent.total, &earmark.role).quantities();
        for (end, task) in ends {
            let amounts = agent.keepable(&task.resources(), &earmark.role).quantities();
            if end == Duration::MAX {
                ever_free = ever_free.minus(&amounts);
            } else if lack.minus(&amounts) != lack {
                lack = lack.minus(&amounts);
                time = time.max(end);
            }
        }
        Some(if earmark.need.fits_in(&ever_free) { time } else { Duration::MAX })
    }

    /// How long an earmark of this priority has to wait for the task to end. If the task has no time limit, the
    /// estimate is the task's age, but at least the mean run time of ended tasks.
    pub(super) fn time_left(
        &self,
        cluster: Cluster<'_>,
        shares: &FairShares,
        key: &TaskKey,
        task: &Task,
        priority: Priority,
    ) -> Wait {
        let is_guaranteed = priority == Priority::Guarantee;
        if is_guaranteed && let Some(grace) = cluster.roles.reclaimable(&task.role) {
            return Wait::at_most(grace);
        }
        if let Some(end) = self.latest_end(cluster, key, task) {
            return Wait::at_most(cluster.time_until(end));
        }
        if cluster.agents.get(&task.agent).is_some_and(|agent| agent.is_stopping(key, task)) {
            return Wait::about(Duration::ZERO);
        }
        if task.keep_place().is_some() {
            return Wait::about(Duration::MAX);
        }
        if self.is_releasable(cluster, shares, key) {
            return Wait::about(Duration::ZERO);
        }
        let age = cluster.age_of(task);
        if age >= cluster.config.keep_room_for && !is_guaranteed {
            return Wait::about(Duration::MAX);
        }
        Wait::about(age.max(self.mean_task_length))
    }

    /// Estimates how long a new earmark would wait for the resources of `earmark`, which is ahead of it. The estimate
    /// is the time that `earmark` has already waited, plus the mean run time of a task.
    pub(super) fn time_claimed(&self, cluster: Cluster<'_>, earmark: &Earmark) -> Wait {
        Wait::about(cluster.now.monotonic.since(earmark.made) + self.mean_task_length)
    }
}

fn after(start: Wall, time: Duration) -> Wall {
    Wall(start.0.saturating_add(u64::try_from(time.as_millis()).unwrap_or(u64::MAX)))
}
