//! Numbers status updates, writes them to the journal, and sends them until the framework acknowledges them.

use crate::{
    Agent, Body, ConnectionId, LogIndex,
    frameworks::FrameworkState,
    journal::fact::{Fact, UpdateRecord},
    message_size,
    sabotage::Switch,
    tasks::may_report,
    timers::Timer,
};
use proto_types::{
    AgentCondition, ExecutorId, FrameworkId, Role, TaskId, TaskKey, TaskState, TaskStatus,
    executor_messages::{NumberedStatus, ToExecutor},
    link::{FromAgent, KillCause, PastTask},
    retry::Backoff,
    status::{MASTER_SEQUENCES, Reason, Source},
    time::Wall,
    weight::{BATCH_MAX, batches_by},
};
use std::collections::BTreeMap;

impl Agent {
    /// Handles an executor's status updates, and acknowledges each update once it is journalled. The agent also
    /// acknowledges updates that it ignores, so that the executor stops sending them.
    pub(crate) fn on_updates(
        &mut self,
        connection: ConnectionId,
        framework: &FrameworkId,
        executor: &ExecutorId,
        updates: Vec<NumberedStatus>,
    ) {
        let mut written = None;
        let mut acknowledged: BTreeMap<TaskId, u64> = BTreeMap::new();
        let mut accepted = Vec::new();
        let mut ended = Vec::new();
        let mut can_wait = true;
        for NumberedStatus { number, status } in updates {
            let key = TaskKey { framework: framework.clone(), task: status.task.clone() };
            let up_to = acknowledged.entry(status.task.clone()).or_default();
            *up_to = (*up_to).max(number);
            let info = self.frameworks.task(&key).and_then(|task| task.info.as_deref());
            let has_successor = info.is_some_and(|info| self.chains.has_successor(framework, info));
            if let Some(status) = self.take_update(&key, executor, number, status) {
                can_wait &= has_successor;
                accepted.push((framework.clone(), status));
            }
            written = written.max(self.frameworks.task(&key).and_then(|task| task.written));
            ended.extend(self.frameworks.task(&key).filter(|task| task.is_over()).map(|_| key));
        }
        if can_wait {
            // Each of these tasks has a successor that takes over its resources, so the master does not need the
            // updates at once. The agent collects them into a batch. With very short tasks, one message per update
            // would cost the master and the scheduler more time than the tasks themselves take.
            self.chains.defer(written, accepted);
        } else {
            self.send_updates(written, accepted);
        }
        if !acknowledged.is_empty() {
            self.send_to_executor(written, connection, ToExecutor::Acknowledged(acknowledged.into_iter().collect()));
        }
        for key in ended {
            self.after_task_end(&key);
        }
    }

    /// Journals an executor's status update, and returns the update. Returns `None` for a duplicate or a forbidden
    /// update.
    fn take_update(
        &mut self,
        key: &TaskKey,
        executor: &ExecutorId,
        number: u64,
        mut status: TaskStatus,
    ) -> Option<TaskStatus> {
        let twice = self.breaks(Switch::TakeUpdatesTwice);
        let task = self.frameworks.task(key)?;
        // A restarted built-in executor reports DROPPED if it finds that a task's container was removed. DROPPED is
        // wrong for a task that has already run, so the agent reports FAILED instead.
        if executor.is_built_in() && status.state == TaskState::Dropped && !task.latest.state.may_become(status.state) {
            status.state = TaskState::Failed;
        }
        let repeated = number <= task.number && !twice;
        let is_allowed =
            task.executor == *executor && may_report(status.state) && task.latest.state.may_become(status.state);
        if repeated || !is_allowed {
            return None;
        }
        status.source = Source::Executor;
        if status.timestamp == Wall(0) {
            status.timestamp = self.now.wall;
        }
        // The agent sends the task's output to the master, but does not keep the output in the journal or in memory,
        // because the sandbox already has a copy.
        let is_wanted = status.state.is_terminal() && task.info.as_ref().is_some_and(|info| info.reports_output());
        let output = status.take_output().filter(|_| is_wanted);
        self.note_machine_fault(executor, &mut status);
        let mut status = self.record_update(key, number, status);
        if let Some(output) = output {
            status.set_output(&output);
        }
        Some(status)
    }

    pub(crate) fn make_update(&mut self, key: &TaskKey, state: TaskState, reason: Reason, message: &str) {
        self.make_update_with(key, (state, reason, message), None);
    }

    pub(crate) fn make_update_with(
        &mut self,
        key: &TaskKey,
        (state, reason, message): (TaskState, Reason, &str),
        machine_fault: Option<&AgentCondition>,
    ) {
        let mut status =
            TaskStatus::new(key.task.clone(), state, Source::Agent, self.now.wall).because(reason, message);
        status.set_machine_fault(machine_fault);
        let status = self.record_update(key, 0, status);
        let written = self.frameworks.task(key).and_then(|task| task.written);
        self.send_updates(written, vec![(key.framework.clone(), status)]);
        self.after_task_end(key);
    }

    fn record_update(&mut self, key: &TaskKey, number: u64, mut status: TaskStatus) -> TaskStatus {
        if status.state.is_terminal() {
            self.remember_place(key);
        }
        let id = self.id.clone();
        let Some(task) = self.frameworks.task(key) else { return status };
        match task.kill_cause {
            Some(KillCause::Reclaim) => status.mark_reclaimed(),
            Some(KillCause::Drain) => status.mark_drained(),
            None => {}
        }
        status.sequence = task.sequence + 1;
        status.agent = id;
        status.executor = Some(task.executor.clone());
        let past = status.state.is_terminal().then(|| {
            let executor = task.executor.clone();
            let role = task.role.clone();
            Box::new(PastTask::new(key.clone(), executor, role, task.info.as_deref(), status.clone()))
        });
        let record =
            UpdateRecord { framework: key.framework.clone(), status: status.clone(), number, role: task.role.clone() };
        let written = self.append(Fact::UpdateMade(Box::new(record)));
        self.apply_update(key, number, status.clone(), written);
        self.schedule_retry(key, false);
        if let Some(surplus) = self.frameworks.task(key).and_then(|task| task.unacknowledged.surplus()) {
            self.drop_updates(key, surplus);
        }
        if let Some(past) = past {
            self.effect_queue.push(written, Body::RetireSandbox(past));
        }
        status
    }

    /// Remembers the resources of an ended task, so that the master can keep them free for a replacement task.
    ///
    /// This skips a task whose framework is shutting down. It also skips a task that the master has killed to free
    /// resources for another role's guarantee. Neither task gets a replacement on this agent.
    fn remember_place(&mut self, key: &TaskKey) {
        let framework = self.frameworks.by_id.get(&key.framework).filter(|known| known.state == FrameworkState::Active);
        let Some(task) = framework.and_then(|framework| framework.tasks.get(&key.task)) else { return };
        if let Some(info) = task.info.as_ref().filter(|_| task.kill_cause != Some(KillCause::Reclaim)) {
            self.places.on_ended(key, &task.role, info, self.now.monotonic);
        }
    }

    /// Applies a status update to the agent's in-memory state. Replaying the journal also calls this function.
    pub(crate) fn apply_update(&mut self, key: &TaskKey, number: u64, status: TaskStatus, written: Option<LogIndex>) {
        let terminal = status.state.is_terminal();
        let Some(task) = self.frameworks.change_task(key) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        let freed = task.info.as_ref().filter(|_| terminal && !task.latest.state.is_terminal()).cloned();
        let executor = task.executor.clone();
        task.number = task.number.max(number);
        task.written = written.or(task.written);
        task.push(status);
        if !terminal {
            return;
        }
        self.timers.cancel(task.kill_limit.take());
        self.frameworks.unindex(key);
        if let Some(info) = freed {
            self.chains.on_ended(&key.framework, &info);
            self.frameworks.cores.remove(&info);
            self.frameworks.used = self.frameworks.used.minus(&info.resources.as_registered());
        }
        if let Some(executor) = self.frameworks.change_executor(&key.framework, &executor) {
            executor.tasks.remove(&key.task);
            executor.has_ended_task |= number > 0;
        }
    }

    /// Cleans up if the task has ended. If the agent was marked as GONE, it forgets the task without waiting for an
    /// acknowledgement. The agent also checks whether the task's executor is idle now.
    fn after_task_end(&mut self, key: &TaskKey) {
        let Some(framework) = self.frameworks.by_id.get(&key.framework) else { return };
        let Some(task) = framework.tasks.get(&key.task).filter(|task| task.is_over()) else { return };
        let executor = task.executor.clone();
        let sequence = task.sequence;
        if framework.state == FrameworkState::Abandoned {
            self.acknowledge(key, sequence);
        }
        self.on_task_over(&key.framework, &executor);
    }

    pub(crate) fn send_deferred(&mut self) {
        self.send_updates(None, Vec::new());
    }

    /// Sends the status updates that were held back for batching, followed by the updates in `newest`.
    fn send_updates(&mut self, written: Option<LogIndex>, newest: Vec<(FrameworkId, TaskStatus)>) {
        let (deferred_written, mut updates) = self.chains.take_deferred();
        let written = written.max(deferred_written);
        updates.extend(newest);
        let known = &self.frameworks.by_id;
        updates.retain(|(id, _)| known.get(id).is_some_and(|framework| framework.state != FrameworkState::Abandoned));
        for batch in batches_by(updates, BATCH_MAX, message_size::update_weight) {
            self.send_to_master(written, FromAgent::Updates(batch));
        }
    }

    pub(crate) fn on_acknowledge(&mut self, acknowledgements: Vec<(TaskKey, u64)>) {
        for (key, sequence) in acknowledgements {
            if sequence < MASTER_SEQUENCES {
                self.acknowledge(&key, sequence);
            }
        }
    }

    fn acknowledge(&mut self, key: &TaskKey, sequence: u64) {
        // A repeated acknowledgement may name a task that is already forgotten.
        let Some(task) = self.frameworks.task(key) else { return };
        if task.unacknowledged.front().is_none_or(|first| first.sequence > sequence) {
            return;
        }
        let sequence = sequence.min(task.sequence);
        self.append(Fact::UpdateAcknowledged { key: key.clone(), sequence });
        self.apply_acknowledgement(key, sequence);
        if self.frameworks.task(key).is_some_and(|task| !task.unacknowledged.is_empty()) {
            self.schedule_retry(key, true);
        }
        self.frameworks.remove_if_empty(&key.framework);
    }

    /// Drops a task's updates up to this sequence number, as if the scheduler had acknowledged them.
    fn drop_updates(&mut self, key: &TaskKey, sequence: u64) {
        self.append(Fact::UpdateAcknowledged { key: key.clone(), sequence });
        self.apply_acknowledgement(key, sequence);
    }

    /// Applies an acknowledgement to the agent's in-memory state. Replaying the journal also calls this function.
    pub(crate) fn apply_acknowledgement(&mut self, key: &TaskKey, sequence: u64) {
        let Some(task) = self.frameworks.change_task(key) else { return };
        task.unacknowledged.acknowledge(sequence);
        if !task.unacknowledged.is_empty() {
            return;
        }
        let timer = task.retry.take();
        let over = task.is_over();
        self.timers.cancel(timer);
        if over {
            if let Some(framework) = self.frameworks.by_id.get_mut(&key.framework) {
                framework.tasks.remove(&key.task);
            }
            self.forgotten.insert(key.clone(), self.config.finished_max);
        }
    }

    /// Sets the timer that resends a task's unacknowledged updates, using the shortest retry delay. If the timer is
    /// already running, it is only replaced if `reset` is true.
    pub(crate) fn schedule_retry(&mut self, key: &TaskKey, reset: bool) {
        let first = self.config.retry_min;
        let now = self.now.monotonic;
        let Some(task) = self.frameworks.change_task(key) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        if task.retry.is_some() && !reset {
            return;
        }
        let old = task.retry.take();
        task.retries = 0;
        task.retry = Some(self.timers.set(now + first, Timer::Retry(key.clone())));
        self.timers.cancel(old);
    }

    pub(crate) fn on_retry(&mut self, key: &TaskKey) {
        if self.breaks(Switch::NeverRetry) {
            return;
        }
        let backoff = Backoff::new(self.config.retry_min, self.config.retry_max);
        let now = self.now.monotonic;
        let Some(task) = self.frameworks.change_task(key) else { return };
        task.retries = task.retries.saturating_add(1);
        task.retry = Some(self.timers.set(now + backoff.pause_after(task.retries), Timer::Retry(key.clone())));
        if self.link.is_some() {
            self.resend_updates(key);
        }
    }

    fn resend_updates(&mut self, key: &TaskKey) {
        let Some(task) = self.frameworks.task(key) else {
            debug_assert!(false, "on_retry has just found the task");
            return;
        };
        let unacknowledged = task.unacknowledged.iter().map(|status| (key.framework.clone(), status.clone())).collect();
        let written = task.written;
        self.send_updates(written, unacknowledged);
    }

    /// Sends DROPPED for a task that the master expects on this agent, but whose launch never arrived. If the agent has
    /// run the task and then forgotten it, nothing is sent, because the task's end was already acknowledged.
    pub(crate) fn report_missing(&mut self, key: &TaskKey) {
        if self.forgotten.contains(key) {
            return;
        }
        let message = "the task never reached the agent";
        let executor = ExecutorId::built_in();
        self.report_not_launched(key, &executor, &Role::any(), TaskState::Dropped, Reason::Reconciliation, message);
    }
}
