//! A task as the master knows it. Tasks live in the table of their framework.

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

/// A master numbers so many bits' worth of its own updates of a task in one term. With fewer it might reach into the
/// numbers of the next term; with more few terms would be left.
const TERM_BITS: u32 = 20;

/// Earlier versions numbered by the milliseconds since 1970, which stay below this until 2039. Schedulers know such numbers
/// and take lower ones for old.
const LEGACY_SEQUENCE_MAX: u64 = 1 << 41;

#[derive(Debug)]
pub(crate) struct Task {
    pub(crate) info: Option<Arc<TaskInfo>>,
    pub(crate) agent: AgentId,
    pub(crate) executor: ExecutorId,
    pub(crate) role: Role,
    pub(crate) principal: Principal,
    /// When it was launched. A later leader only knows the time of its latest update.
    pub(crate) started: proto_types::time::Wall,
    pub(crate) latest: TaskStatus,
    /// Updates that the scheduler has not acknowledged, in order. The first `sent` went out in this session.
    pub(crate) tail: VecDeque<TaskStatus>,
    pub(crate) sent: usize,
    /// The highest numbers acknowledged and received, of the agent's numbering.
    pub(crate) acknowledged: u64,
    pub(crate) received: u64,
    /// The highest number given by this master.
    pub(crate) master_sequence: u64,
    /// The highest number of a control that this master has passed on.
    pub(crate) control_number: Option<u32>,
    /// Whether its resources are accounted to it.
    pub(crate) charged: bool,
    /// Whether it is counted among those on agents that do not answer.
    pub(crate) lost: bool,
    /// Whether it is a successor whose turn has not come.
    pub(crate) waits: bool,
    /// The successors that get its resources, in order. Some may be over.
    pub(crate) successors: VecDeque<TaskId>,
}

impl Task {
    pub(crate) fn state(&self) -> TaskState {
        self.latest.state
    }

    pub(crate) fn resources(&self) -> Resources {
        self.info.as_ref().map(|info| info.resources.clone()).unwrap_or_default()
    }

    /// Its description, if a service runs it for a user or an app.
    pub(crate) fn owned_info(&self) -> Option<Arc<TaskInfo>> {
        let has_owner = |info: &&Arc<TaskInfo>| Owner::of_task(self.principal.as_str(), &info.options).is_some();
        self.info.as_ref().filter(|_| self.principal.is_service()).filter(has_owner).cloned()
    }

    /// Its description, if it keeps its place.
    pub(crate) fn service_info(&self) -> Option<Arc<TaskInfo>> {
        self.info.as_ref().filter(|info| info.options.keep_place.is_some()).cloned()
    }

    /// For how long it keeps its place after its end.
    pub(crate) fn keep_place(&self) -> Option<std::time::Duration> {
        self.info.as_ref()?.options.keep_place
    }

    /// Whether it uses its resources. One on an agent that does not answer may, but nobody counts on it.
    pub(crate) fn is_active(&self) -> bool {
        !self.waits && !self.state().is_terminal() && self.state() != TaskState::Unreachable
    }

    /// Whether it is over and its scheduler knows.
    pub(crate) fn is_done(&self) -> bool {
        self.state().is_terminal() && self.tail.is_empty()
    }

    /// Whether an agent's update of this number is new.
    pub(crate) fn is_new(&self, sequence: u64) -> bool {
        sequence > self.received
    }

    pub(crate) fn next_master_sequence(&mut self, epoch: Epoch) -> u64 {
        // The epoch keeps the numbers rising over terms without storing them, whatever the clocks of their masters say.
        self.master_sequence =
            (self.master_sequence + 1).max(MASTER_SEQUENCES | (LEGACY_SEQUENCE_MAX + (epoch.0 << TERM_BITS)));
        self.master_sequence
    }

    /// Takes an update in. Terminal states are final: what comes after is kept for acknowledgement but changes nothing.
    pub(crate) fn push(&mut self, status: TaskStatus) {
        if status.source != Source::Master {
            self.received = self.received.max(status.sequence);
        }
        if self.state().may_become(status.state) {
            self.latest = status.clone();
        }
        self.tail.push_back(status);
    }

    /// Drops acknowledged updates; says how many of them had been sent in this session.
    pub(crate) fn acknowledge(&mut self, sequence: u64) -> usize {
        let masters = sequence >= MASTER_SEQUENCES;
        if !masters {
            self.acknowledged = self.acknowledged.max(sequence);
        }
        // Each numbering rises, so the search ends at its first higher number. Updates of the other numbering stay.
        let own = |status: &TaskStatus| (status.sequence >= MASTER_SEQUENCES) == masters;
        let end = self.tail.iter().take_while(|status| !own(status) || status.sequence <= sequence).count();
        let freed = self.tail.iter().take(end.min(self.sent)).filter(|status| own(status)).count();
        let others: Vec<TaskStatus> = self.tail.drain(..end).filter(|status| !own(status)).collect();
        others.into_iter().rev().for_each(|status| self.tail.push_front(status));
        if self.tail.is_empty() {
            // Its room would take a third of the memory of a running task.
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
