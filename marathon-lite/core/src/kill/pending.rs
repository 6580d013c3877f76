//! Kills whose end is not told yet.

use crate::{
    app::Timestamp,
    instances::{Deadlines, Instance},
};
use proto_types::{KillPolicy, TaskId, retry::Backoff};
use std::{collections::BTreeMap, time::Duration};

/// The pauses between the repetitions of a kill, beyond the time that the task gets.
const RETRY: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
/// A task that nobody knows is killed so often at most: should it still run, its next report begins anew.
const ATTEMPTS_OF_UNKNOWN_MAX: u32 = 8;

/// A kill: which task, and how.
type Kill = (TaskId, KillPolicy);

/// Kills whose end is not told yet. A kill may be lost on its way, so it is repeated, each time after twice as long.
#[derive(Debug, Clone, Default)]
pub struct PendingKills {
    deadlines: Deadlines,
    pending: BTreeMap<TaskId, Pending>,
}

#[derive(Debug, Clone, Copy)]
struct Pending {
    policy: KillPolicy,
    attempts: u32,
    attempts_max: u32,
}

impl PendingKills {
    /// The tasks of an instance are killed, and that is repeated. Those that are being killed already are let be.
    pub(crate) fn begin(&mut self, instance: &Instance, policy: KillPolicy, now: Timestamp) -> Vec<Kill> {
        let fresh: Vec<TaskId> = instance.tasks().filter(|task| !self.pending.contains_key(*task)).cloned().collect();
        fresh.into_iter().map(|task| self.kill(task, policy, u32::MAX, now)).collect()
    }

    /// An instance that is to be killed does otherwise than before, maybe after it was cut off: whatever kill went out
    /// may be lost. The wait begins anew, with a kill at once if it is not being killed.
    pub(crate) fn again(&mut self, instance: &Instance, now: Timestamp) -> Vec<Kill> {
        if instance.condition == crate::instances::Condition::Task(proto_types::TaskState::Killing) {
            return Vec::new();
        }
        let pending = instance.tasks().find_map(|task| self.pending.get(task));
        let policy = pending.map(|pending| pending.policy).unwrap_or_default();
        for task in instance.tasks() {
            self.forget(task);
        }
        self.begin(instance, policy, now)
    }

    /// The tasks of an instance that is being killed, by whomever, need not be drained any longer. That is repeated like
    /// any kill.
    pub(crate) fn end_drain(&mut self, instance: &Instance, now: Timestamp) -> Vec<Kill> {
        let policy_of = |task: &TaskId| self.pending.get(task).map(|pending| pending.policy).unwrap_or_default();
        let drained = instance.tasks().map(|task| (task.clone(), policy_of(task)));
        let drained: Vec<Kill> = drained.filter(|(_, policy)| policy.drain != KillPolicy::UNDRAINED.drain).collect();
        let end = |(task, policy): Kill| self.kill(task, policy.and(KillPolicy::UNDRAINED), u32::MAX, now);
        drained.into_iter().map(end).collect()
    }

    /// A new leader goes on with the kills of an instance: they are due at once.
    pub(crate) fn resume(&mut self, instance: &Instance, policy: KillPolicy, now: Timestamp) {
        for task in instance.tasks() {
            self.pending.insert(task.clone(), Pending { policy, attempts: 0, attempts_max: u32::MAX });
            self.deadlines.set(task, now);
        }
    }

    /// A task that nobody knows is killed.
    pub(crate) fn of_unknown(&mut self, task: &TaskId, policy: KillPolicy, now: Timestamp) -> Vec<Kill> {
        if self.pending.contains_key(task) {
            return Vec::new();
        }
        vec![self.kill(task.clone(), policy, ATTEMPTS_OF_UNKNOWN_MAX, now)]
    }

    /// The end of a task was told, or nobody can hold it any more.
    pub(crate) fn forget(&mut self, task: &TaskId) {
        self.pending.remove(task);
        self.deadlines.clear(task);
    }

    /// Whether a task is being killed.
    pub(crate) fn has(&self, task: &TaskId) -> bool {
        self.pending.contains_key(task)
    }

    /// The kills that are to be repeated now.
    pub(crate) fn due(&mut self, now: Timestamp) -> Vec<Kill> {
        let mut due = Vec::new();
        while let Some(task) = self.deadlines.pop(now) {
            let Some(pending) = self.pending.get_mut(&task) else { continue };
            if pending.attempts >= pending.attempts_max {
                self.pending.remove(&task);
                continue;
            }
            pending.attempts += 1;
            let pending = *pending;
            self.deadlines.set(&task, now.after(wait(pending)));
            due.push((task, pending.policy));
        }
        due
    }

    fn kill(&mut self, task: TaskId, policy: KillPolicy, attempts_max: u32, now: Timestamp) -> Kill {
        let pending = Pending { policy, attempts: 1, attempts_max };
        self.pending.insert(task.clone(), pending);
        self.deadlines.set(&task, now.after(wait(pending)));
        (task, policy)
    }
}

/// How long after an attempt the next one follows.
fn wait(pending: Pending) -> Duration {
    let pause = RETRY.pause_after(pending.attempts.saturating_sub(1));
    let KillPolicy { drain, grace } = pending.policy;
    [drain, grace].into_iter().flatten().fold(pause, Duration::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Timestamp {
        Timestamp::from_millis(second * 1000)
    }

    fn task() -> TaskId {
        TaskId::new("web.1").unwrap()
    }

    /// The seconds at which a kill of a task is sent, until nothing more comes for an hour.
    fn sent(kills: &mut PendingKills) -> Vec<u64> {
        (1..3600).filter(|second| !kills.due(at(*second)).is_empty()).collect()
    }

    #[test]
    fn a_kill_is_repeated_ever_later_and_then_every_five_minutes() {
        let mut kills = PendingKills::default();
        let policy = KillPolicy { drain: None, grace: Some(Duration::from_secs(5)) };
        kills.kill(task(), policy, u32::MAX, at(0));
        assert_eq!(sent(&mut kills)[..7], [15, 40, 85, 170, 335, 640, 945]);
        kills.forget(&task());
        assert_eq!((kills.due(at(100_000)), kills.deadlines.len()), (Vec::new(), 0));
    }

    #[test]
    fn a_kill_is_not_repeated_while_the_task_is_drained() {
        let mut kills = PendingKills::default();
        let policy = KillPolicy { drain: Some(Duration::from_secs(60)), grace: Some(Duration::from_secs(5)) };
        kills.kill(task(), policy, u32::MAX, at(0));
        assert_eq!(sent(&mut kills)[..2], [75, 160]);
    }

    #[test]
    fn a_task_that_nobody_knows_is_not_killed_for_ever() {
        let mut kills = PendingKills::default();
        assert_eq!(kills.of_unknown(&task(), KillPolicy::UNDRAINED, at(0)), [(task(), KillPolicy::UNDRAINED)]);
        assert_eq!(kills.of_unknown(&task(), KillPolicy::UNDRAINED, at(1)), []);
        assert_eq!(sent(&mut kills).len(), 7);
        assert!(!kills.has(&task()));
    }
}
