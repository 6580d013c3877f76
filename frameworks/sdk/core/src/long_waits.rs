//! Warns if the master keeps answering a reconciliation with `Recovering`, which means that it does not know a task's
//! state yet. The warning is needed because the scheduler's handlers never see these answers.

use crate::{Effect, Session};
use proto_types::{AgentId, TaskId, time::Monotonic};
use std::time::Duration;

/// The session warns for the first time when the master has been answering `Recovering` for this long. Agents normally
/// reconnect within seconds of a failover.
///
/// The same duration also decides when a wait is over. If no `Recovering` answer arrives for this long, the next one
/// counts as the start of a new wait.
const WARN_AFTER: Duration = Duration::from_secs(60);
const WARN_EVERY: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Copy)]
pub(crate) struct LongWait {
    last_answer: Monotonic,
    next_warning: Monotonic,
}

impl Session {
    pub(crate) fn warn_of_long_wait(&mut self, task: &TaskId, agent: Option<&AgentId>) {
        let ongoing = self.long_wait.filter(|wait| self.now < wait.last_answer + WARN_AFTER);
        let mut next_warning = ongoing.map_or(self.now + WARN_AFTER, |wait| wait.next_warning);
        if next_warning <= self.now {
            next_warning = self.now + WARN_EVERY;
            let why = match agent {
                Some(agent) => format!("its agent {agent} has not reached the leader; see `proffer agents`"),
                None => "any missing agent may have it; name the task's agent when you reconcile it".to_owned(),
            };
            self.out.push(Effect::Warn(format!("still waiting for the state of task {task}, because {why}")));
        }
        self.long_wait = Some(LongWait { last_answer: self.now, next_warning });
    }
}
