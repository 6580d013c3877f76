//! The messages between an agent and an executor. `proto/v1/executor.proto` is their wire form.

use crate::{
    AgentId, ExecutorId, FrameworkId, GpuDevice, KillPolicy, TaskId, TaskInfo, TaskStatus,
    capabilities::Capabilities,
    control::TaskControl,
    weight::{BATCH_MAX, batches},
};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// What an executor says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromExecutor {
    /// Who it is. First of all, and once.
    Subscribe(Subscription),
    /// What became of tasks, in order for each.
    Updates(Vec<NumberedStatus>),
    /// Bytes for the scheduler.
    Message(Vec<u8>),
}

impl FromExecutor {
    /// Splits this into messages of a bounded size. Agents of every release understand them.
    #[must_use]
    pub fn split(self) -> Vec<Self> {
        match self {
            Self::Subscribe(mut subscription) => {
                let mut parts = batches(std::mem::take(&mut subscription.unacknowledged), BATCH_MAX).into_iter();
                subscription.unacknowledged = parts.next().unwrap_or_default();
                // The agent would launch a task again if it found neither the task nor its end in the subscription.
                let later = parts.as_slice().iter().flatten().map(|update| &update.status);
                let ended = later.filter(|status| status.state.is_terminal());
                subscription.tasks.extend(ended.map(|status| status.task.clone()));
                [Self::Subscribe(subscription)].into_iter().chain(parts.map(Self::Updates)).collect()
            }
            Self::Updates(updates) => batches(updates, BATCH_MAX).into_iter().map(Self::Updates).collect(),
            Self::Message(_) => vec![self],
        }
    }
}

/// Who an executor is and what it holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Whose.
    pub framework: FrameworkId,
    /// Which.
    pub executor: ExecutorId,
    /// Proves that the agent started it.
    pub token: String,
    /// Its tasks that are not over.
    pub tasks: Vec<TaskId>,
    /// Updates that the agent has not acknowledged.
    pub unacknowledged: Vec<NumberedStatus>,
    /// Its process id.
    pub pid: u32,
    /// The optional parts of the protocol that it understands.
    pub capabilities: Capabilities,
}

/// A report with the executor's number of it, from 1 for each task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberedStatus {
    /// The number.
    pub number: u64,
    /// The report; the agent fills in sequence, source, agent and executor.
    pub status: TaskStatus,
}

/// What an agent says to an executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToExecutor {
    /// It is welcome.
    Subscribed {
        /// Where it is.
        agent: AgentId,
        /// The agent's hostname.
        hostname: String,
        /// From the polite to the hard kill where a task says nothing.
        kill_grace: Duration,
    },
    /// Start these; those already started are passed over.
    Launch {
        /// The tasks.
        tasks: Vec<TaskLaunch>,
        /// Whether they live and die together.
        group: bool,
    },
    /// End these. A second kill may only shorten the time that a task gets.
    Kill {
        /// Which.
        tasks: Vec<TaskId>,
        /// How long they get.
        policy: KillPolicy,
    },
    /// The agent has these updates on disk, for each task up to a number.
    Acknowledged(Vec<(TaskId, u64)>),
    /// Bytes from the scheduler.
    Message(Vec<u8>),
    /// Change a running task. Only for executors with that capability.
    ControlTask(TaskControl),
    /// End all tasks, undrained, then yourself.
    Shutdown {
        /// From the polite to the hard kill; none: what each task says.
        grace: Option<Duration>,
    },
    /// The same for a custom executor whose framework was removed.
    FrameworkRemoved,
}

/// One task to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskLaunch {
    /// The task.
    pub task: Arc<TaskInfo>,
    /// Its sandbox.
    pub sandbox: PathBuf,
    /// As whom, if its command names nobody.
    pub user: Option<String>,
    /// Whether an earlier start of this executor had it already: then it is adopted or reported failed, never started.
    pub adopt: bool,
    /// The GPUs that the agent has assigned to it. Empty if it has none, or if an agent of the first release launches it.
    pub gpus: Vec<GpuDevice>,
}
