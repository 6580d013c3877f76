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
                // The agent launches a task again if the subscription does not mention that task. An ended task is
                // normally mentioned by its terminal update, but that update may now be in a later message. So add such
                // a task to `tasks`, as if it were still running.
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
    /// The secret that the agent gave the executor when it started the executor. It proves to the agent that this is
    /// the right process.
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
    /// The update. The executor need not set the fields `sequence`, `source`, `agent` and `executor`, because the agent
    /// sets them.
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
    /// Kill all tasks, and then exit. Send SIGTERM at once, even if a task's kill policy has a
    /// [drain time](KillPolicy::drain).
    Shutdown {
        /// The time between SIGTERM and SIGKILL. If it is `None`, each task's own grace period applies.
        grace: Option<Duration>,
    },
    /// The framework was removed, so kill all tasks and exit. A custom executor may also delete any data that it has
    /// stored for the framework.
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
    /// Whether the executor has restarted, and its earlier process may already have received this task.
    ///
    /// If so, the executor must not start the task. If the task is still running, the executor takes it over.
    /// Otherwise, the executor reports that the task has ended.
    pub adopt: bool,
    /// The GPUs that the agent has assigned to the task. Agents of Proffer's first release never set this field.
    pub gpus: Vec<GpuDevice>,
}
