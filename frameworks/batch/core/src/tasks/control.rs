//! Tells executors about changes of running attempts. A message may be lost, so it is repeated while the attempt runs.

use crate::{Batch, Body, Control, Element, ElementId, Preempted, tasks::attempts::RankState};
use proto_types::{
    AgentId, KillPolicy,
    control::{PreemptionSignal, TaskControl},
};
use std::time::Duration;

/// The time between two messages with the same content.
pub(super) const REPEAT_EVERY: Duration = Duration::from_secs(10);

/// The agents' usual time between SIGTERM and SIGKILL.
pub(crate) const KILL_GRACE_SECONDS: u64 = 5;

impl Preempted {
    const fn signal(&self) -> PreemptionSignal {
        PreemptionSignal { signal: self.signal, grace_seconds: self.grace_seconds }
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
        let Some(element) = job.elements.get(&id.index) else { return };
        let Some(control) = &element.control else { return };
        let tasks = self.tasks_of(id);
        let Some(attempt) = self.attempts.get_mut(&id) else { return };
        attempt.controlled = Some(self.now.monotonic);
        for ((task, rank), state) in tasks.into_iter().zip(&element.ranks).zip(&attempt.ranks) {
            let Some(agent) = AgentId::new(&rank.agent).ok().filter(|_| *state != RankState::Over) else { continue };
            let message = TaskControl {
                task,
                number: control.number,
                time_limit_seconds: element.allowed_seconds(&job.spec),
                is_suspended: element.is_suspended(),
                preemption: element.preemption().map(Preempted::signal),
            };
            self.outbox.push(Body::Control(agent, message));
        }
    }

    /// How the tasks of an element are killed.
    pub(super) fn kill_policy(&self, id: ElementId) -> KillPolicy {
        let (Some(job), Some(element)) = (self.job(id.job), self.element(id)) else { return KillPolicy::default() };
        match element.preemption() {
            Some(preempted) => preempted.signal().kill_policy(),
            // A cancellation does not wait for the grace period of a preemption.
            None if element.control.as_ref().is_some_and(|control| control.preempted.is_some()) => {
                let grace = Duration::from_secs(job.spec.kill_grace_seconds.unwrap_or(KILL_GRACE_SECONDS));
                KillPolicy { grace: Some(grace), ..KillPolicy::UNDRAINED }
            }
            None => KillPolicy::default(),
        }
    }
}
