//! The records of the journal: facts in the past tense. `proto/storage/v1/journal.proto` is their stored form.

use proto_types::{
    AgentId, ClusterId, Epoch, ExecutorId, FrameworkId, GpuDevice, Role, TaskId, TaskInfo, TaskKey, TaskStatus,
    task::ExecutorInfo,
};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// The agent got its id and cluster.
    Identified {
        agent: AgentId,
        cluster: ClusterId,
    },
    /// An operator said that the agent is gone: its id is dead, and nobody waits for what it holds.
    Abandoned,
    /// The agent saw a higher epoch; from here on it refuses lower ones.
    EpochSeen(Epoch),
    ExecutorStarting(Box<ExecutorStart>),
    ExecutorEnded {
        framework: FrameworkId,
        executor: ExecutorId,
    },
    /// Tasks are about to be handed to their executor.
    TaskLaunched(Box<LaunchRecord>),
    UpdateMade(Box<UpdateRecord>),
    /// Updates up to a number were acknowledged, or are not kept until they are. After its terminal one a task is
    /// forgotten.
    UpdateAcknowledged {
        key: TaskKey,
        sequence: u64,
    },
    FrameworkShutDown(FrameworkId),
    /// Ids of tasks that are over and forgotten, and must not start again.
    TasksForgotten {
        framework: FrameworkId,
        /// Which, the oldest first.
        tasks: Vec<TaskId>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorStart {
    pub framework: FrameworkId,
    /// The executor; the built-in one has the id `built-in`.
    pub info: ExecutorInfo,
    /// Proves to the agent that it started the executor; another one for each start.
    pub token: String,
    pub role: Role,
    /// As whom it runs; none: as the agent.
    pub user: Option<String>,
    /// The GPUs of its own account.
    pub gpus: Vec<GpuDevice>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaunchRecord {
    pub framework: FrameworkId,
    pub executor: ExecutorId,
    pub tasks: Vec<Arc<TaskInfo>>,
    pub group: bool,
    pub role: Role,
    /// As whom they run if they name nobody.
    pub user: Option<String>,
    pub gpus: BTreeMap<TaskId, Vec<GpuDevice>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateRecord {
    pub framework: FrameworkId,
    /// The report, with its sequence.
    pub status: TaskStatus,
    /// The executor's number of it; 0: the agent made it.
    pub number: u64,
    pub role: Role,
}

impl Fact {
    /// Whether it must outlive the machine, and nothing that depends on it may happen before it does.
    #[must_use]
    pub fn must_be_synced(&self) -> bool {
        matches!(self, Self::Identified { .. } | Self::Abandoned | Self::EpochSeen(_))
    }

    /// Whether it has to outlive the machine before a master learns of it. After a crash of the machine nothing runs there
    /// any more, so that a lost launch or start does no harm; a lost end of a task would be reported again, as a failure.
    #[must_use]
    pub fn should_be_synced(&self) -> bool {
        match self {
            Self::UpdateMade(update) => update.status.state.is_terminal(),
            Self::FrameworkShutDown(_) => true,
            _ => self.must_be_synced(),
        }
    }
}
