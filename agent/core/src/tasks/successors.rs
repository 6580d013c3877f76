//! Queues successors. A successor is a task that waits on the agent until the task before it has ended, and is then
//! launched like any other task. A first task and its successors form a chain.
//!
//! The agent treats a waiting successor like a launch that has not arrived yet. The successor is not in the journal,
//! and the agent forgets the successor when the connection to the master ends. The next registration then lacks the
//! successor, so the master drops the successor too.

use crate::{
    Agent, LogIndex,
    timers::{Timer, TimerKey},
};
use proto_types::{
    ExecutorId, FrameworkId, Role, TaskId, TaskInfo, TaskKey, TaskState, TaskStatus, link::AgentLaunch, status::Reason,
    successors::WAIT_MAX, task::Launch,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

#[derive(Debug, Default)]
pub(crate) struct Chains {
    /// Each chain of successors, indexed by the key of the chain's first task.
    by_first_task: BTreeMap<TaskKey, Chain>,
    waiting: BTreeMap<TaskKey, Successor>,
    /// The chains to check, because their next waiting task may be able to start now.
    to_advance: Vec<TaskKey>,
    /// Status updates that the agent holds back, in order to send them to the master in one batch.
    deferred: Vec<(FrameworkId, TaskStatus)>,
    /// The last journal record that the deferred updates depend on.
    deferred_written: Option<LogIndex>,
}

#[derive(Debug)]
struct Chain {
    /// The most recently launched task of the chain.
    current: TaskId,
    /// The waiting tasks, in launch order. The id of a killed task stays in this queue, and is skipped when its turn
    /// comes.
    queue: VecDeque<TaskId>,
    expiry: TimerKey,
}

#[derive(Debug)]
struct Successor {
    info: Arc<TaskInfo>,
    role: Role,
    user: Option<String>,
}

/// Returns the key of the first task in the chain that `task` belongs to. If `task` is not a successor, returns the key
/// of `task` itself.
fn chain_of(framework: &FrameworkId, task: &TaskInfo) -> TaskKey {
    let first = task.successor_of().and_then(|first| TaskId::new(first).ok());
    TaskKey { framework: framework.clone(), task: first.unwrap_or_else(|| task.id.clone()) }
}

impl Chains {
    pub(crate) fn on_ended(&mut self, framework: &FrameworkId, task: &TaskInfo) {
        if !self.by_first_task.is_empty() {
            self.to_advance.push(chain_of(framework, task));
        }
    }

    /// Whether another task is queued to start when this task ends. In that case, the queued task takes over the
    /// resources, so the end of this task gives the master nothing to offer.
    pub(crate) fn has_successor(&self, framework: &FrameworkId, task: &TaskInfo) -> bool {
        !self.by_first_task.is_empty()
            && self.by_first_task.get(&chain_of(framework, task)).is_some_and(|chain| !chain.queue.is_empty())
    }

    /// Holds status updates back, so that the agent can send them to the master in one batch.
    ///
    /// The agent sends the batch at the first of three events: it sends an update that cannot wait, a chain has no
    /// tasks left, or the next tick arrives.
    pub(crate) fn defer(&mut self, written: Option<LogIndex>, updates: Vec<(FrameworkId, TaskStatus)>) {
        self.deferred.extend(updates);
        self.deferred_written = self.deferred_written.max(written);
    }

    pub(crate) fn take_deferred(&mut self) -> (Option<LogIndex>, Vec<(FrameworkId, TaskStatus)>) {
        (self.deferred_written.take(), std::mem::take(&mut self.deferred))
    }
}

impl Agent {
    /// Handles a launch from the master. A task that is marked as a successor is queued until the task before it has
    /// ended. All other tasks are launched now.
    pub(crate) fn on_launch(&mut self, mut order: AgentLaunch) {
        let Launch { executor, tasks, group } = &mut order.launch;
        let may_wait = executor.is_none() && !*group;
        let successors: Vec<_> = tasks.extract_if(.., |task| may_wait && task.successor_of().is_some()).collect();
        for info in successors {
            self.enqueue_successor(
                &order.framework,
                Successor { info, role: order.role.clone(), user: order.user.clone() },
            );
        }
        self.launch(order);
    }

    /// Queues a successor at the end of its chain, and creates the chain if necessary.
    ///
    /// A large launch arrives in several messages. So an earlier message may have created the chain, and the chain's
    /// first task may have ended by now.
    fn enqueue_successor(&mut self, framework: &FrameworkId, successor: Successor) {
        let key = TaskKey { framework: framework.clone(), task: successor.info.id.clone() };
        if self.chains.waiting.contains_key(&key) || self.frameworks.task(&key).is_some() {
            return;
        }
        let first = chain_of(framework, &successor.info);
        let chain = self.chains.by_first_task.entry(first.clone()).or_insert_with(|| Chain {
            current: first.task.clone(),
            queue: VecDeque::new(),
            expiry: self.timers.set(self.now.monotonic + WAIT_MAX, Timer::Chain(first.clone())),
        });
        if chain.expiry.due() <= self.now.monotonic {
            let expiry = self.timers.set(self.now.monotonic + WAIT_MAX, Timer::Chain(first.clone()));
            self.timers.cancel(Some(std::mem::replace(&mut chain.expiry, expiry)));
        }
        chain.queue.push_back(key.task.clone());
        self.chains.waiting.insert(key, successor);
        self.chains.to_advance.push(first);
    }

    pub(crate) fn advance_chains(&mut self) {
        while let Some(first) = self.chains.to_advance.pop() {
            // `to_advance` also lists ended tasks that have no successors. Skip these tasks.
            let Some(chain) = self.chains.by_first_task.get_mut(&first) else { continue };
            let key = |task: &TaskId| TaskKey { framework: first.framework.clone(), task: task.clone() };
            if self.frameworks.task(&key(&chain.current)).is_some_and(|task| !task.is_over()) {
                continue;
            }
            let next =
                std::iter::from_fn(|| chain.queue.pop_front()).find_map(|id| self.chains.waiting.remove(&key(&id)));
            let Some(Successor { info, role, user }) = next else {
                self.timers.cancel(self.chains.by_first_task.remove(&first).map(|chain| chain.expiry));
                self.send_deferred();
                continue;
            };
            chain.current = info.id.clone();
            let launch = Launch { executor: None, tasks: vec![info], group: false };
            self.launch(AgentLaunch { framework: first.framework.clone(), user, role, launch });
            // Check the chain again. If the agent has just refused this task, the next task in the chain must start.
            self.chains.to_advance.push(first);
        }
    }

    /// Drops a chain's queued tasks, because they have waited too long for the running task to end.
    pub(crate) fn on_chain_expired(&mut self, first: &TaskKey) {
        let Some(chain) = self.chains.by_first_task.get(first) else {
            debug_assert!(false, "a chain's timer is cancelled when the chain is removed");
            return;
        };
        let message =
            format!("this task waited {WAIT_MAX:?} for task {} to end, but that task was still running", chain.current);
        self.drop_successors(first, &message);
    }

    pub(crate) fn drop_successors(&mut self, first: &TaskKey, message: &str) {
        let Some(chain) = self.chains.by_first_task.get_mut(first) else { return };
        for task in std::mem::take(&mut chain.queue) {
            let key = TaskKey { framework: first.framework.clone(), task };
            self.end_successor(&key, TaskState::Dropped, Reason::ResourcesUnknown, message);
        }
    }

    /// Removes a successor that is still queued, and sends a terminal update for it. Returns false if the task is not
    /// queued as a successor.
    pub(crate) fn end_successor(&mut self, key: &TaskKey, state: TaskState, reason: Reason, message: &str) -> bool {
        let Some(successor) = self.chains.waiting.remove(key) else { return false };
        self.report_not_launched(key, &ExecutorId::built_in(), &successor.role, state, reason, message);
        true
    }

    /// Forgets all queued successors when the connection to the master ends. The status updates that were held back for
    /// batching are not lost, because the next registration contains them.
    pub(crate) fn forget_chains(&mut self) {
        for chain in std::mem::take(&mut self.chains).by_first_task.into_values() {
            self.timers.cancel(Some(chain.expiry));
        }
    }
}
