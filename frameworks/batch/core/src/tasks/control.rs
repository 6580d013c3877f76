//! Tells executors about changes of running attempts. A message may be lost, so it is repeated while the attempt runs.

use crate::{Batch, Body, Control, Element, Preempted, tasks::attempts::RankState};
use batch_api::{ElementId, JobId, RankId, Spec};
use proto_types::{
    AgentId, KillPolicy, TaskId,
    control::{PreemptionSignal, TaskControl},
    time::Monotonic,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The time between two messages with the same content.
pub(super) const REPEAT_EVERY: Duration = Duration::from_secs(10);

/// The agents' usual time between SIGTERM and SIGKILL.
pub(crate) const KILL_GRACE_SECONDS: u64 = 5;

impl Preempted {
    const fn signal(&self) -> PreemptionSignal {
        PreemptionSignal { signal: self.signal, grace_seconds: self.grace_seconds }
    }
}

impl Element {
    fn task_control(&self, spec: &Spec, task: TaskId) -> TaskControl {
        TaskControl {
            task,
            number: self.control.as_ref().map_or(0, |control| control.number),
            time_limit_seconds: self.allowed_seconds(spec),
            is_suspended: self.is_suspended(),
            preemption: self.preemption().map(Preempted::signal),
            drops_successors: false,
        }
    }
}

impl Batch {
    /// Stores a change of a running attempt, and sends it.
    pub(crate) fn control(&mut self, id: ElementId, mut element: Element, change: impl FnOnce(&mut Control)) {
        let control = element.control.get_or_insert_default();
        control.number += 1;
        change(control);
        self.put_element(id, element);
        self.send_control(id);
    }

    pub(super) fn send_control(&mut self, id: ElementId) {
        let Some(job) = self.view.jobs.get(&id.job) else { return };
        let Some(element) = job.elements.get(&id.index).filter(|element| element.control.is_some()) else { return };
        let tasks = self.tasks_of(id);
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        attempt.controlled = Some(self.now.monotonic);
        for ((task, rank), state) in tasks.into_iter().zip(&element.ranks).zip(&attempt.ranks) {
            let Some(agent) = AgentId::new(&rank.agent).ok().filter(|_| *state != RankState::Over) else { continue };
            self.outbox.push(Body::Control(agent, element.task_control(&job.spec, task)));
        }
    }

    /// Returns the chains with a held element to the queue. A kill would interrupt successors that have just started.
    pub(crate) fn drop_held_successors(&mut self, id: JobId) {
        let Some(job) = self.view.jobs.get(&id) else { return };
        let attempts =
            self.attempts.range_mut(ElementId { job: id, index: 0 }..=ElementId { job: id, index: u32::MAX });
        let chains: BTreeMap<&TaskId, AgentId> = attempts
            .filter_map(|(id, attempt)| {
                let held = job.elements.get(&id.index).filter(|one| one.waits_on_agent() && job.is_held(id.index))?;
                attempt.drop_asked = Some(self.now.monotonic);
                Some((attempt.chain.as_ref()?, AgentId::new(&held.ranks.first()?.agent).ok()?))
            })
            .collect();
        for (task, agent) in chains {
            let Some(first) = RankId::of(task).and_then(|rank| job.elements.get(&rank.element.index)) else { continue };
            let control = TaskControl { drops_successors: true, ..first.task_control(&job.spec, task.clone()) };
            self.outbox.push(Body::Control(agent, control));
        }
    }

    pub(super) fn drop_held_successors_again(&mut self) {
        let is_due = |asked: &mut Monotonic| self.now.monotonic >= *asked + REPEAT_EVERY;
        let due = self.attempts.iter_mut().filter_map(|(id, one)| one.drop_asked.take_if(is_due).map(|_| id.job));
        due.collect::<BTreeSet<_>>().into_iter().for_each(|job| self.drop_held_successors(job));
    }

    /// How the tasks of an element are killed.
    pub(super) fn kill_policy(&self, id: ElementId) -> KillPolicy {
        let (Some(job), Some(element)) = (self.job(id.job), self.element(id)) else { return KillPolicy::default() };
        let control = element.control.as_deref();
        if control.is_some_and(|control| control.skips_grace) {
            return KillPolicy::HARD;
        }
        let allowed = self.view.policy.kill_grace_seconds(&job.spec);
        // The tasks may have been launched under another policy.
        let shortened = allowed.filter(|_| allowed != job.spec.kill_grace_seconds).map(Duration::from_secs);
        let usual = KillPolicy { drain: None, grace: shortened };
        match element.preemption() {
            Some(preempted) => preempted.signal().kill_policy().or(usual),
            // A cancellation does not wait for the grace period of a preemption.
            None if control.is_some_and(|control| control.preempted.is_some()) => {
                let grace = Duration::from_secs(allowed.unwrap_or(KILL_GRACE_SECONDS));
                KillPolicy { grace: Some(grace), ..KillPolicy::UNDRAINED }
            }
            None => usual,
        }
    }
}
