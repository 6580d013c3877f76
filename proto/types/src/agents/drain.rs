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
    /// The tasks are jobs that end by themselves. They keep running if the drain has [`Drain::let_jobs_finish`].
    /// Otherwise, the master kills them when the drain starts.
    FinishJobs,
}

impl DrainPolicy {
    /// Whether a framework with this policy keeps its tasks when `drain` starts. If so, the master only kills the tasks
    /// at the drain's deadline, if there is one.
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
    /// One notice for each agent with a change. The notice describes the agent's current state.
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
