//! Reconciliation: a scheduler's queries about tasks, and the master's answers.

use crate::{AgentId, TaskId, TaskStatus};
use std::time::Duration;

/// One task that a scheduler asks about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    /// The task.
    pub task: TaskId,
    /// The agent on which the scheduler expects the task.
    ///
    /// This matters if the master does not know the task. The master then answers from the state of this agent, for
    /// example with GONE if the agent is connected. Without an agent, the only state that the master can give is
    /// UNKNOWN.
    pub agent: Option<AgentId>,
}

/// The answer for one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The task's current status.
    Status(TaskStatus),
    /// The master does not know the task's state yet, because agents that may have the task have not reconnected since
    /// a failover. This answer is not a task state. Ask again later.
    Recovering {
        /// The task.
        task: TaskId,
        /// How long to wait before asking again.
        retry_after: Duration,
    },
}

impl Answer {
    /// The task that the answer is about.
    #[must_use]
    pub fn task(&self) -> &TaskId {
        match self {
            Self::Status(status) => &status.task,
            Self::Recovering { task, .. } => task,
        }
    }
}
