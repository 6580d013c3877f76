//! The records of the journal: facts in the past tense. `proto/storage/v1/journal.proto` is their stored form.

use proto_types::{
    AgentId, ClusterId, Epoch, ExecutorId, FrameworkId, GpuDevice, Role, TaskId, TaskInfo, TaskKey, TaskStatus,
    task::ExecutorInfo,
};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// The master has given the agent its id and its cluster.
    Identified {
        agent: AgentId,
        cluster: ClusterId,
    },
    /// A master has marked the agent as GONE. The agent's id is no longer valid, and no master waits for the agent's
    /// status updates.
    Abandoned,
    /// The agent has seen a master with this new highest epoch, and refuses masters with lower epochs from now on.
    EpochSeen(Epoch),
    ExecutorStarting(Box<ExecutorStart>),
    ExecutorEnded {
        framework: FrameworkId,
        executor: ExecutorId,
    },
    /// Tasks are about to be handed to their executor.
    TaskLaunched(Box<LaunchRecord>),
    UpdateMade(Box<UpdateRecord>),
    /// A task's status updates up to this sequence number were acknowledged, or were dropped because too many updates
    /// were waiting. If the terminal update is among them, the agent forgets the task.
    UpdateAcknowledged {
        key: TaskKey,
        sequence: u64,
    },
    FrameworkShutDown(FrameworkId),
    /// The ids of tasks that have ended, and whose records the agent has removed. The agent refuses to start these
    /// tasks again.
    TasksForgotten {
        framework: FrameworkId,
        /// The ids, the oldest first.
        tasks: Vec<TaskId>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorStart {
    pub framework: FrameworkId,
    /// The executor's description. The built-in executor has the id `built-in`.
    pub info: ExecutorInfo,
    /// The secret with which the executor proves that the agent has started it. Each start of the executor gets a new
    /// secret.
    pub token: String,
    pub role: Role,
    /// The executor's Unix user. With `None`, the executor runs as the agent's user.
    pub user: Option<String>,
    /// The GPUs that are assigned to the executor itself. The GPUs of its tasks are not included.
    pub gpus: Vec<GpuDevice>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaunchRecord {
    pub framework: FrameworkId,
    pub executor: ExecutorId,
    pub tasks: Vec<Arc<TaskInfo>>,
    pub group: bool,
    pub role: Role,
    /// The default Unix user, for tasks that do not name their own user.
    pub user: Option<String>,
    pub gpus: BTreeMap<TaskId, Vec<GpuDevice>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateRecord {
    pub framework: FrameworkId,
    /// The update, with its sequence number.
    pub status: TaskStatus,
    /// The number that the executor gave the update, or 0 if the update comes from the agent itself.
    pub number: u64,
    pub role: Role,
}

impl Fact {
    /// Whether the fact must be synced before any effect that depends on it is carried out.
    #[must_use]
    pub fn must_be_synced(&self) -> bool {
        matches!(self, Self::Identified { .. } | Self::Abandoned | Self::EpochSeen(_))
    }

    /// Whether the fact must be synced to the disk before a master learns of it.
    ///
    /// The end of a task must be synced. Otherwise, the agent could report a task as FINISHED, lose that record in a
    /// crash of the machine, and then report the same task as FAILED. The start of a task or an executor needs no sync.
    /// A crash that loses such a record also ends the process that the record describes.
    #[must_use]
    pub fn should_be_synced(&self) -> bool {
        match self {
            Self::UpdateMade(update) => update.status.state.is_terminal(),
            Self::FrameworkShutDown(_) => true,
            _ => self.must_be_synced(),
        }
    }
}
