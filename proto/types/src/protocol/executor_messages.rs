//! The messages between an agent and an executor. `proto/v1/executor.proto` is their wire form.

use crate::{
    AgentId, ExecutorId, FrameworkId, GpuDevice, KillPolicy, TaskId, TaskInfo, TaskStatus,
    capabilities::Capabilities,
    control::TaskControl,
    weight::{BATCH_MAX, batches},
};
use std::{path::PathBuf, sync::Arc, time::Duration};

/// A message from an executor to its agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromExecutor {
    /// Identifies the executor. This must be the first message on a connection, and must not be repeated.
    Subscribe(Subscription),
    /// Status updates. The updates of each task are in order.
    Updates(Vec<NumberedStatus>),
    /// Bytes for the scheduler.
    Message(Vec<u8>),
}

impl FromExecutor {
    /// Splits this message into messages of a bounded size. Agents of every release understand the resulting messages.
    #[must_use]
    pub fn split(self) -> Vec<Self> {
        match self {
            Self::Subscribe(mut subscription) => {
                let mut parts = batches(std::mem::take(&mut subscription.unacknowledged), BATCH_MAX).into_iter();
                subscription.unacknowledged = parts.next().unwrap_or_default();
                // A task's terminal update may have moved to a later message. List such a task as running, because the
                // agent would launch a task again that the subscription does not mention.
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

/// An executor's identity, tasks and unacknowledged updates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// The executor's framework.
    pub framework: FrameworkId,
    /// The executor's id.
    pub executor: ExecutorId,
    /// The secret that proves that the agent has started this executor.
    pub token: String,
    /// The executor's tasks that have not ended.
    pub tasks: Vec<TaskId>,
    /// Updates that the agent has not acknowledged.
    pub unacknowledged: Vec<NumberedStatus>,
    /// The executor's process id.
    pub pid: u32,
    /// The optional parts of the protocol that the executor understands.
    pub capabilities: Capabilities,
}

/// A status update with the number that the executor has given it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberedStatus {
    /// The update's number. The updates of each task are numbered from 1.
    pub number: u64,
    /// The update. The agent fills in its sequence, source, agent and executor.
    pub status: TaskStatus,
}

/// A message from an agent to an executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToExecutor {
    /// The agent has accepted the subscription.
    Subscribed {
        /// The agent's id.
        agent: AgentId,
        /// The agent's hostname.
        hostname: String,
        /// The time between SIGTERM and SIGKILL for a task without its own grace period.
        kill_grace: Duration,
    },
    /// Start these tasks. The executor must skip any task that it has already started.
    Launch {
        /// The tasks.
        tasks: Vec<TaskLaunch>,
        /// Whether the tasks are a group. If one task of a group fails or is killed, the others are killed too.
        group: bool,
    },
    /// Kill these tasks. A second kill can only shorten the time that a task gets to stop.
    Kill {
        /// The ids of the tasks.
        tasks: Vec<TaskId>,
        /// How long the tasks get to stop.
        policy: KillPolicy,
    },
    /// For each listed task, the agent has stored all updates up to the given number.
    Acknowledged(Vec<(TaskId, u64)>),
    /// Bytes from the scheduler.
    Message(Vec<u8>),
    /// Change a running task. The agent only sends this to executors with the capability `TaskControl`.
    ControlTask(TaskControl),
    /// Kill all tasks without draining them, and then exit.
    Shutdown {
        /// The time between SIGTERM and SIGKILL. If it is `None`, each task's own grace period applies.
        grace: Option<Duration>,
    },
    /// The framework was removed, so kill all tasks and exit. A custom executor may also delete its data.
    FrameworkRemoved,
}

/// One task to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskLaunch {
    /// The task.
    pub task: Arc<TaskInfo>,
    /// The path of the task's sandbox.
    pub sandbox: PathBuf,
    /// The Unix user that runs the task, unless the task's command names another user.
    pub user: Option<String>,
    /// Whether an earlier process of this executor may have received the task. If so, the executor adopts the task if
    /// it is still running, and otherwise reports its end. The executor must never start such a task.
    pub adopt: bool,
    /// The GPUs that the agent has assigned to the task. Agents of the first release leave this empty.
    pub gpus: Vec<GpuDevice>,
}
