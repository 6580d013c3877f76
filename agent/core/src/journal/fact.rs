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
    /// An operator has marked the agent as gone. Its id is no longer valid, and no master waits for its updates.
    Abandoned,
    /// The agent has seen a higher epoch, and refuses lower ones from now on.
    EpochSeen(Epoch),
    ExecutorStarting(Box<ExecutorStart>),
    ExecutorEnded {
        framework: FrameworkId,
        executor: ExecutorId,
    },
    /// Tasks are about to be handed to their executor.
    TaskLaunched(Box<LaunchRecord>),
    UpdateMade(Box<UpdateRecord>),
    /// A task's updates up to this number were acknowledged, or were dropped because too many were waiting. If that
    /// includes the terminal update, the agent forgets the task.
    UpdateAcknowledged {
        key: TaskKey,
        sequence: u64,
    },
    FrameworkShutDown(FrameworkId),
    /// The ids of ended tasks that the agent no longer keeps. These tasks must not start again.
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
    /// The secret with which the executor proves that the agent has started it. Each start gets a new one.
    pub token: String,
    pub role: Role,
    /// The executor's Unix user. Without one, it runs as the agent's user.
    pub user: Option<String>,
    /// The GPUs of the executor itself, without those of its tasks.
    pub gpus: Vec<GpuDevice>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaunchRecord {
    pub framework: FrameworkId,
    pub executor: ExecutorId,
    pub tasks: Vec<Arc<TaskInfo>>,
    pub group: bool,
    pub role: Role,
    /// The Unix user for the tasks that name none.
    pub user: Option<String>,
    pub gpus: BTreeMap<TaskId, Vec<GpuDevice>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateRecord {
    pub framework: FrameworkId,
    /// The update, with its sequence number.
    pub status: TaskStatus,
    /// The number that the executor gave the update, or 0 if the agent has created it.
    pub number: u64,
    pub role: Role,
}

impl Fact {
    /// Whether the fact must be synced before any effect that depends on it is carried out.
    #[must_use]
    pub fn must_be_synced(&self) -> bool {
        matches!(self, Self::Identified { .. } | Self::Abandoned | Self::EpochSeen(_))
    }

    /// Whether the fact must be synced before a master learns of it. A lost launch or start does no harm, because
    /// nothing runs after a crash of the machine. But a task whose end was lost would be reported again, as failed.
    #[must_use]
    pub fn should_be_synced(&self) -> bool {
        match self {
            Self::UpdateMade(update) => update.status.state.is_terminal(),
            Self::FrameworkShutDown(_) => true,
            _ => self.must_be_synced(),
        }
    }
}
