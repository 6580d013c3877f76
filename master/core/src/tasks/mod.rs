//! The master's record of a task. Each framework has a table of its tasks.

mod control;
pub(crate) mod custom_executors;
pub(crate) mod history;
pub(crate) mod orphans;
pub(crate) mod reconcile;
pub(crate) mod shared_resources;
pub(crate) mod successors;
pub(crate) mod truncate;
pub(crate) mod updates;
pub(crate) mod validate;

use crate::effect::TaskView;
use access::Owner;
use proto_types::{
    AgentId, Epoch, ExecutorId, Principal, Resources, Role, TaskId, TaskInfo, TaskState, TaskStatus,
    status::{MASTER_SEQUENCES, Source},
};
use std::{collections::VecDeque, sync::Arc};

/// The master creates some status updates itself. Their sequence numbers have the epoch in the high bits, and a counter
/// in this many low bits.
///
/// With fewer bits, the counter could overflow into the numbers of the next epoch. With more bits, too few would remain
/// for the epoch.
const TERM_BITS: u32 = 20;

/// The sequence numbers of the master's own updates start above this value.
///
/// Earlier versions used the milliseconds since 1970 as sequence numbers, and those stay below this value until 2039.
/// The new numbers must be higher, because a scheduler treats an update with a lower number as outdated.
const LEGACY_SEQUENCE_MAX: u64 = 1 << 41;

#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) info: Option<Arc<TaskInfo>>,
    pub(crate) agent: AgentId,
    pub(crate) executor: ExecutorId,
    pub(crate) role: Role,
    pub(crate) principal: Principal,
    /// When the task was launched. A leader that did not launch the task uses the time of the task's latest
    /// update instead.
    pub(crate) started: proto_types::time::Wall,
    pub(crate) latest: TaskStatus,
    /// The updates that the scheduler has not acknowledged, in order. The field `sent` says how many of them the master
    /// has sent in the current session.
    pub(crate) tail: VecDeque<TaskStatus>,
    pub(crate) sent: usize,
    /// The sequence number of the last update from the agent that the scheduler has acknowledged.
    pub(crate) acknowledged: u64,
    /// The highest of the agent's sequence numbers that the master has received.
    pub(crate) received: u64,
    /// The sequence number of the latest update that this master has made itself.
    pub(crate) master_sequence: u64,
    /// The highest number of any `TaskControl` that this master has forwarded for the task.
    pub(crate) control_number: Option<u32>,
    /// Whether the task's resources are currently counted as used by its agent, framework and role.
    pub(crate) charged: bool,
    /// Whether the task is counted in the `lost_tasks` of its agent and its framework.
    pub(crate) lost: bool,
    /// Whether the task is a successor that has not started. A successor waits on its agent for the resources of the
    /// task before it.
    pub(crate) waits: bool,
    /// The tasks that will take over this task's resources one after another. Some of the listed tasks may
    /// have ended already.
    pub(crate) successors: VecDeque<TaskId>,
}

impl Task {
    pub(crate) fn state(&self) -> TaskState {
        self.latest.state
    }

    pub(crate) fn resources(&self) -> Resources {
        self.info.as_ref().map(|info| info.resources.clone()).unwrap_or_default()
    }

    /// Returns the task's description, if a service runs the task for a user or an app.
    pub(crate) fn owned_info(&self) -> Option<Arc<TaskInfo>> {
        let has_owner = |info: &&Arc<TaskInfo>| Owner::of_task(self.principal.as_str(), &info.options).is_some();
        self.info.as_ref().filter(|_| self.principal.is_service()).filter(has_owner).cloned()
    }

    /// Returns the task's description, if the task sets `keep_place`.
    pub(crate) fn service_info(&self) -> Option<Arc<TaskInfo>> {
        self.info.as_ref().filter(|info| info.options.keep_place.is_some()).cloned()
    }

    /// How long the master saves the task's resources for a replacement after the task ends.
    pub(crate) fn keep_place(&self) -> Option<std::time::Duration> {
        self.info.as_ref()?.options.keep_place
    }

    /// Whether the task counts as using its resources. An unreachable task does not count, although it may still run.
    pub(crate) fn is_active(&self) -> bool {
        !self.waits && !self.state().is_terminal() && self.state() != TaskState::Unreachable
    }

    /// Whether the task has ended, and its scheduler has acknowledged all updates.
    pub(crate) fn is_done(&self) -> bool {
        self.state().is_terminal() && self.tail.is_empty()
    }

    /// Whether the master has not yet received the agent's update with this sequence number.
    pub(crate) fn is_new(&self, sequence: u64) -> bool {
        sequence > self.received
    }

    pub(crate) fn next_master_sequence(&mut self, epoch: Epoch) -> u64 {
        // A new leader must use higher numbers than all earlier leaders. The numbers contain the epoch, which rises
        // with each leader. So the master needs neither a stored counter nor a clock.
        self.master_sequence =
            (self.master_sequence + 1).max(MASTER_SEQUENCES | (LEGACY_SEQUENCE_MAX + (epoch.0 << TERM_BITS)));
        self.master_sequence
    }

    /// Queues a status update for the scheduler, and makes it the task's latest status if the task may enter that
    /// state.
    ///
    /// For example, a task that has ended keeps its terminal state. A later update is still queued, and stays in the
    /// queue until the scheduler acknowledges it.
    pub(crate) fn push(&mut self, status: TaskStatus) {
        if status.source != Source::Master {
            self.received = self.received.max(status.sequence);
        }
        if self.state().may_become(status.state) {
            self.latest = status.clone();
        }
        self.tail.push_back(status);
    }

    /// Drops the updates up to the acknowledged sequence number. Returns how many of the dropped updates the master had
    /// sent in the current session.
    pub(crate) fn acknowledge(&mut self, sequence: u64) -> usize {
        let is_from_master = sequence >= MASTER_SEQUENCES;
        if !is_from_master {
            self.acknowledged = self.acknowledged.max(sequence);
        }
        // The queue mixes the agent's updates with the master's own, and each source has its own rising numbers. Drop
        // only the updates from the source of `sequence`, and keep the others in the queue.
        let own = |status: &TaskStatus| (status.sequence >= MASTER_SEQUENCES) == is_from_master;
        let end = self.tail.iter().take_while(|status| !own(status) || status.sequence <= sequence).count();
        let freed = self.tail.iter().take(end.min(self.sent)).filter(|status| own(status)).count();
        let others: Vec<TaskStatus> = self.tail.drain(..end).filter(|status| !own(status)).collect();
        for status in others.into_iter().rev() {
            self.tail.push_front(status);
        }
        if self.tail.is_empty() {
            // Free the queue's buffer, which would take a third of a running task's memory.
            self.tail = VecDeque::new();
        }
        self.sent -= freed;
        freed
    }

    pub(crate) fn view(&self, hostname: &str) -> TaskView {
        TaskView {
            info: self.info.clone(),
            agent: self.agent.clone(),
            hostname: hostname.to_owned(),
            executor: self.executor.clone(),
            latest: self.latest.clone(),
            unacknowledged: u32::try_from(self.tail.len()).unwrap_or(u32::MAX),
            is_waiting: self.waits,
            kill: None,
            role: self.role.clone(),
            principal: self.principal.clone(),
        }
    }
}
