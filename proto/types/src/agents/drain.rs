//! How frameworks take part in drains and maintenance.

use crate::{
    AgentId, AgentInfo,
    agent::{Drain, Unavailability},
};
use std::sync::Arc;

/// What happens to a framework's tasks when their agent drains. Whatever the policy is, the master kills the tasks that
/// are still running at the drain's deadline.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum DrainPolicy {
    /// The master kills the tasks when the drain starts. The scheduler gets no [`AgentNotices`].
    #[default]
    StopTasks,
    /// The scheduler moves the tasks itself. The tasks keep running while the scheduler is disconnected.
    MoveTasks,
    /// The tasks are jobs that end by themselves. The master kills them when the drain starts, unless the drain lets
    /// jobs finish.
    FinishJobs,
}

impl DrainPolicy {
    /// Whether the master leaves the tasks running until this drain's deadline.
    #[must_use]
    pub const fn keeps_tasks(self, drain: Drain) -> bool {
        match self {
            Self::StopTasks => false,
            Self::MoveTasks => true,
            Self::FinishJobs => drain.let_jobs_finish,
        }
    }
}

/// Tells a scheduler about an agent's current drain and maintenance. A notice replaces earlier notices about the same
/// agent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentNotice {
    /// The agent.
    pub agent: AgentId,
    /// The agent's description.
    pub agent_info: Arc<AgentInfo>,
    /// The agent's drain, if it is draining or drained.
    pub drain: Option<Drain>,
    /// The agent's planned or current maintenance.
    pub unavailability: Option<Unavailability>,
}

impl AgentNotice {
    /// Creates a notice.
    #[must_use]
    pub const fn new(
        agent: AgentId,
        agent_info: Arc<AgentInfo>,
        drain: Option<Drain>,
        unavailability: Option<Unavailability>,
    ) -> Self {
        Self { agent, agent_info, drain, unavailability }
    }
}

/// Changes of agents' drains and maintenance.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentNotices {
    /// The current state of each agent that has changed.
    pub notices: Vec<AgentNotice>,
    /// Whether the list is complete, so that the scheduler must forget all earlier notices. Every new session starts
    /// with such a list.
    pub snapshot: bool,
}

impl AgentNotices {
    /// Creates a list of notices.
    #[must_use]
    pub const fn new(notices: Vec<AgentNotice>, snapshot: bool) -> Self {
        Self { notices, snapshot }
    }
}
