//! Moves kept room to agents whose tasks end much sooner, and gives it up behind tasks that may never end.
//!
//! Only waits are compared with each other, so the rules are the same for tasks of seconds and of hours.

use super::{
    Obstacle, PendingDemand, Right,
    earmarks::{Earmark, EarmarkId, Priority, State},
    pass::Pass,
    placement::Search,
    timing::{ANSWER_TIME, REPEAT_EVERY, RETURN_WITHIN, USE_WITHIN},
};
use crate::{Master, tasks::Task};
use proto_types::{FrameworkId, TaskKey, time::Wall};
use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
    time::Duration,
};

/// An estimate is rough and a move loses what was collected, so other agents have to be this many times better.
const GAIN_MIN: u32 = 3;
/// A pass compares no more demands after it has looked at this many agents and tasks.
const STEPS_MAX: usize = 500;

/// How long it takes until a task has ended, or an earmark is full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Wait {
    time: Duration,
    /// Whether it is an estimate instead of an upper bound.
    is_estimate: bool,
}

/// What other agents have to beat.
pub(super) struct Comparison<'a> {
    pub(super) group: &'a [EarmarkId],
    present: Wait,
    /// The least estimate for other agents. It grows with each move, so that new tasks cannot attract a demand for ever.
    least: Duration,
    /// Whether the start may have been shown. It can then only become earlier.
    is_promised: bool,
}

impl Comparison<'_> {
    pub(super) fn accepts(&self, other: Wait) -> bool {
        match (other.is_estimate, self.present.is_estimate) {
            (false, false) => other.time + ANSWER_TIME < self.present.time,
            (true, false) if self.is_promised => false,
            (false, true) => other.time < self.present.time / GAIN_MIN,
            (true, _) => other.time.max(self.least) < self.present.time / GAIN_MIN,
        }
    }
}

impl Master {
    pub(crate) fn note_task_length(&mut self, length: Duration) {
        let mean = &mut self.demands.mean_task_length;
        *mean = if mean.is_zero() { length } else { (*mean * 15 + length) / 16 };
    }

    pub(super) fn move_earmarks(&mut self, pass: &mut Pass) {
        let (now, steps_max) = (self.now.monotonic, pass.steps + STEPS_MAX);
        let collecting = self.demands.iter().filter(|(_, one)| one.collected < one.earmarks.len());
        let times = collecting.map(|(id, one)| (one.right.and_then(|right| right.compare_at), id, &one.demand.id));
        let mut due: BinaryHeap<_> = times.filter(|(at, ..)| *at <= Some(now)).map(Reverse).collect();
        let first = std::iter::from_fn(|| due.pop()).take(STEPS_MAX / 4);
        for (framework, id) in first.map(|Reverse(due)| (due.1.clone(), due.2.clone())).collect::<Vec<_>>() {
            if pass.steps < steps_max {
                self.compare_agents(pass, steps_max, &framework, &id);
            }
        }
    }

    fn compare_agents(&mut self, pass: &mut Pass, steps_max: usize, framework: &FrameworkId, id: &str) {
        let (now, Some(waiting)) = (self.now.monotonic, self.demands.get(framework, id)) else { return };
        let mut right = waiting.right.unwrap_or(Right::new(now));
        let least = right.moved.since(right.since).max(ANSWER_TIME);
        if !self.is_idling(waiting) {
            right.idle_since = now;
        }
        let is_away = now.since(self.demands.lists[framework].seen) >= RETURN_WITHIN;
        let has_idled = now.since(right.idle_since) >= self.config.keep_room_for;
        let (mut may_move, mut is_paused) = (true, false);
        for (present, group) in self.longest_waits_first(pass, waiting) {
            let comparison = Comparison { group: &group, present, least, is_promised: right.compare_at.is_some() };
            let is_expired = has_idled && present.is_estimate && group[0].priority > Priority::Guarantee;
            may_move = may_move && !is_expired && self.try_move(pass, framework, id, &comparison);
            if may_move {
                (right.moved, may_move) = (now, pass.steps < steps_max);
            } else if is_expired || is_away || present.time == Duration::MAX {
                self.remove_earmark(group[0]);
                // Without a pause, the same room would be idle again. The search avoids old tasks by itself.
                is_paused |= is_expired && present.time < Duration::MAX;
            }
        }
        right.compare_at = Some(now + (now.since(right.since) / 8).clamp(REPEAT_EVERY, USE_WITHIN));
        let Some(waiting) = self.demands.get_mut(framework, id) else { return };
        waiting.right = (!is_paused).then_some(right);
        if is_paused {
            (waiting.obstacle, waiting.retry_at) = (Some(Obstacle::LongTasks), now + self.config.keep_room_for);
        }
    }

    /// The groups of earmarks that may move, each with its wait.
    fn longest_waits_first(&self, pass: &mut Pass, waiting: &PendingDemand) -> Vec<(Wait, Vec<EarmarkId>)> {
        let may_move = |group: &Vec<EarmarkId>| match group[0].priority {
            _ if group.iter().all(|id| self.demands.earmarks[id].state >= State::Returning) => false,
            Priority::Guarantee => !self.awaits_victims(group),
            priority => priority > Priority::Guarantee,
        };
        let groups = waiting.groups().into_iter().filter(may_move);
        let mut waits: Vec<_> = groups.map(|group| (self.wait_of(pass, &group), group)).collect();
        waits.sort_by_key(|(wait, _)| Reverse(*wait));
        waits
    }

    /// Whether it keeps room while it waits for tasks, instead of for earlier earmarks.
    fn is_idling(&self, waiting: &PendingDemand) -> bool {
        let earmarks = || waiting.earmarks.iter().map(|id| (id, &self.demands.earmarks[id]));
        let is_first =
            |id, one: &Earmark| self.agents.get(&one.agent).is_some_and(|on| on.earmarks.first() == Some(id));
        earmarks().any(|(_, one)| !one.collected().is_empty())
            && earmarks().any(|(id, one)| one.state < State::Returning && is_first(id, one))
    }

    /// Tells schedulers that choose agents themselves which ones the last searches have found blocked.
    pub(super) fn show_old_tasks(&mut self, pass: &Pass) {
        for (id, tasks) in &pass.occupancy {
            if self.agents.get(id).is_some_and(|agent| agent.services.old != tasks.old)
                && let Some(agent) = self.agents.change(id)
            {
                agent.services.old.clone_from(&tasks.old);
            }
        }
    }

    fn try_move(&mut self, pass: &mut Pass, framework: &FrameworkId, id: &str, comparison: &Comparison<'_>) -> bool {
        let (waiting, group) = (&self.demands.lists[framework].waiting[id], comparison.group);
        let (priority, tasks) = (group[0].priority, if waiting.demand.all_at_once { waiting.demand.count } else { 1 });
        let search = Search { framework, waiting, priority, comparison: Some(comparison) };
        let choices = self.choose_agents(pass, &search, tasks).unwrap_or_default();
        let present: BTreeSet<_> = group.iter().map(|id| &self.demands.earmarks[id]).map(|one| &one.agent).collect();
        if choices.iter().all(|choice| present.contains(&choice.agent)) {
            return false;
        }
        self.remove_earmark(group[0]);
        self.earmark(framework, id, priority, choices);
        true
    }

    /// [`Duration::MAX`] if one of the earmarks waits for a task that may never end.
    fn wait_of(&self, pass: &mut Pass, group: &[EarmarkId]) -> Wait {
        pass.steps += group.len();
        if let Some(start) = self.certain_start(group) {
            return Wait { time: self.time_until(start), is_estimate: false };
        }
        let of_earmark = |id: &EarmarkId| {
            let earmark = &self.demands.earmarks[id];
            let (agent, waited) = (self.agents.get(&earmark.agent)?, self.now.monotonic.since(earmark.made));
            let ends = self.charged_tasks(agent).map(|task| (self.time_left(pass, task, id.priority).time, task.1));
            let mut ends: Vec<_> = ends.collect();
            ends.sort_by_key(|(time, _)| *time);
            let (mut lack, mut time) = (self.lack_of(*id)?, waited);
            // Room that earlier earmarks take returns when their tasks end, and nobody knows when that is.
            let mut lasting = agent.keepable(&agent.total, &earmark.role).quantities();
            for (end, task) in ends {
                let amounts = agent.keepable(&task.resources(), &earmark.role).quantities();
                if end == Duration::MAX {
                    lasting = lasting.minus(&amounts);
                } else if lack.minus(&amounts) != lack {
                    (lack, time) = (lack.minus(&amounts), time.max(end));
                }
            }
            Some(if earmark.need.fits_in(&lasting) { time } else { Duration::MAX })
        };
        Wait { time: group.iter().filter_map(of_earmark).max().unwrap_or_default(), is_estimate: true }
    }

    /// A task without a time limit is expected to need as long again as it has run, and at least as long as others take.
    pub(super) fn time_left(&self, pass: &Pass, (key, task): (&TaskKey, &Task), priority: Priority) -> Wait {
        let (age, is_guaranteed) = (self.age_of(task), priority == Priority::Guarantee);
        let grace = self.roles.reclaimable(&task.role).filter(|_| is_guaranteed);
        let (time, is_estimate) = match grace.or_else(|| Some(self.time_until(self.latest_end(key, task)?))) {
            Some(time) => (time, false),
            None if self.agents.get(&task.agent).is_some_and(|one| one.is_stopping(key, task)) => {
                (Duration::ZERO, true)
            }
            None if task.keep_place().is_some() => (Duration::MAX, true),
            None if self.is_releasable(&pass.shares, key) => (Duration::ZERO, true),
            None if age >= self.config.keep_room_for && !is_guaranteed => (Duration::MAX, true),
            None => (age.max(self.demands.mean_task_length), true),
        };
        Wait { time, is_estimate }
    }

    /// An earlier earmark is expected to wait as long again, and then to run an ordinary task.
    pub(super) fn time_claimed(&self, earmark: &Earmark) -> Wait {
        Wait { time: self.now.monotonic.since(earmark.made) + self.demands.mean_task_length, is_estimate: true }
    }

    pub(crate) fn age_of(&self, task: &Task) -> Duration {
        Duration::from_millis(self.now.wall.0.saturating_sub(task.started.0))
    }

    /// The start that the master keeps to, unless services or guarantees take the room.
    pub(crate) fn promised_start(&self, waiting: &PendingDemand) -> Option<Wall> {
        waiting.right?.compare_at?;
        waiting.groups().iter().filter_map(|group| self.certain_start(group)).min()
    }

    fn certain_start(&self, group: &[EarmarkId]) -> Option<Wall> {
        self.latest_start(group).filter(|_| group.iter().all(|id| self.demands.earmarks[id].state != State::Bounded))
    }
}
