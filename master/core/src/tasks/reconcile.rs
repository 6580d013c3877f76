//! Answers reconciliation requests, in which a scheduler asks for the current states of its tasks.
//!
//! The master gives the same answers as Mesos does when a scheduler asks about particular tasks. Mesos sends no answer
//! in some cases, but this master answers every query.

use crate::{Master, effect::AgentState};
use proto_types::{
    AgentId, FrameworkId, TaskId, TaskKey, TaskState, TaskStatus,
    reconcile::{Answer, Query},
    scheduling::Reply,
    status::{Reason, Source},
    weight::{BATCH_MAX, Weigh as _},
};
use std::{ops::Bound, time::Duration};

/// How long a scheduler should wait before it asks again about a task whose agent may not have registered with this
/// leader yet.
///
/// Most agents register within seconds of a failover. The others take minutes, so asking more often would not help.
const RETRY_AFTER: Duration = Duration::from_secs(5);

impl Master {
    pub(crate) fn on_reconcile(&mut self, id: &FrameworkId, queries: &[Query], after: Option<&TaskId>) -> Reply {
        if !queries.is_empty() {
            return self.answer_all(id, queries);
        }
        if let Some(framework) = self.frameworks.change_unseen(id) {
            framework.has_reconciled_all = true;
        }
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let tasks =
            self.frameworks.get(id).map(|framework| framework.tasks.range::<TaskId, _>((start, Bound::Unbounded)));
        let latest = tasks.into_iter().flatten().map(|(_, task)| Answer::Status(self.reconciled(&task.latest)));
        reply_with_answers_that_fit(latest, self.agents.are_awaited())
    }

    pub(crate) fn answer_all(&self, id: &FrameworkId, queries: &[Query]) -> Reply {
        reply_with_answers_that_fit(queries.iter().map(|query| self.answer(id, query)), false)
    }

    fn answer(&self, id: &FrameworkId, query: &Query) -> Answer {
        let key = TaskKey { framework: id.clone(), task: query.task.clone() };
        if let Some(task) = self.frameworks.task(&key) {
            return Answer::Status(self.reconciled(&task.latest));
        }
        let agent = query.agent.as_ref().and_then(|id| self.agents.get(id));
        let state = match agent {
            Some(agent) => match agent.state {
                AgentState::Recovered => return self.recovering(&query.task),
                AgentState::Connected | AgentState::Disconnected => TaskState::Gone,
                AgentState::Unreachable if agent.known => TaskState::Gone,
                AgentState::Unreachable => TaskState::Unreachable,
                AgentState::Gone => agent.gone_cause.task_state(),
            },
            None if self.expects_lost_agents() || self.agents.may_hold_unknown_tasks() => {
                return self.recovering(&query.task);
            }
            None => TaskState::Unknown,
        };
        let since = agent.filter(|_| state == TaskState::Unreachable).map(|agent| agent.since);
        let mut status = self.synthetic_status(&query.task, state, query.agent.as_ref());
        status.unreachable_since = since;
        Answer::Status(status)
    }

    fn recovering(&self, task: &TaskId) -> Answer {
        Answer::Recovering { task: task.clone(), retry_after: RETRY_AFTER }
    }

    fn synthetic_status(&self, task: &TaskId, state: TaskState, agent: Option<&AgentId>) -> TaskStatus {
        let is_gone = agent.and_then(|id| self.agents.get(id)).is_some_and(|agent| agent.state == AgentState::Gone);
        let message = match state {
            _ if is_gone => "its agent is gone",
            TaskState::Gone => "its agent does not have the task",
            TaskState::Unreachable => "its agent does not answer",
            _ => "there is no such task",
        };
        let mut status = TaskStatus::new(task.clone(), state, Source::Master, self.now.wall)
            .because(Reason::Reconciliation, message);
        status.agent = agent.cloned();
        status
    }

    /// Turns a task's latest update into a reconciliation answer. The scheduler need not acknowledge such an answer.
    fn reconciled(&self, latest: &TaskStatus) -> TaskStatus {
        // The answer for an ended task keeps the original reason, because this answer may be the first time that the
        // framework hears of the task's end.
        let reason = latest.reason.filter(|_| latest.state.is_terminal()).unwrap_or(Reason::Reconciliation);
        TaskStatus { sequence: 0, reason: Some(reason), source: Source::Master, ..latest.clone() }
    }
}

/// Builds a reply with the answers that fit into one message. It always includes the first answer, so that a scheduler
/// that asks again makes progress.
fn reply_with_answers_that_fit(mut answers: impl Iterator<Item = Answer>, incomplete: bool) -> Reply {
    let mut taken = Vec::new();
    let mut weight = 0;
    while weight < BATCH_MAX {
        let Some(answer) = answers.next() else { return Reply::Answers { answers: taken, more: false, incomplete } };
        weight += answer.weight();
        taken.push(answer);
    }
    Reply::Answers { answers: taken, more: answers.next().is_some(), incomplete }
}
