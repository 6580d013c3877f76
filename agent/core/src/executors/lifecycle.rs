//! Starts executors, times out those that don't connect or are idle, and restarts those that die.

use crate::{
    Agent, Body,
    executors::{Executor, Phase},
    frameworks::FrameworkState,
    journal::fact::{ExecutorStart, Fact},
    tasks::Delivery,
    timers::Timer,
};
use proto_types::{
    ExecutorId, FrameworkId, Role, TaskKey, TaskState, executor_messages::ToExecutor, link::FromAgent, status::Reason,
    task::ExecutorInfo,
};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// An executor that has been connected for this long counts as stable. If a stable executor dies, the agent restarts it
/// without a delay.
const STABLE_UPTIME: Duration = Duration::from_secs(60);

/// How long the agent waits for the connection of a dead executor to close. The connection closes at once unless many
/// of the executor's messages are still unread.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(2);

impl Agent {
    /// Starts the executor unless it already exists.
    pub(crate) fn ensure_executor(
        &mut self,
        framework: &FrameworkId,
        info: ExecutorInfo,
        role: &Role,
        user: Option<&String>,
    ) {
        if self.frameworks.executor(framework, &info.id).is_some() {
            return;
        }
        let id = info.id.clone();
        // The built-in executor runs as the agent's user, and switches to the right user for each task.
        let user = user.filter(|_| !id.is_built_in()).cloned();
        let token = self.next_token();
        let gpus = self.assign_gpus(&info.resources);
        let start = ExecutorStart { framework: framework.clone(), info, token, role: role.clone(), user, gpus };
        self.frameworks.insert_executor(framework, Executor::new(start.clone(), Phase::Starting));
        self.start(framework, &id, start);
    }

    fn start(&mut self, framework: &FrameworkId, id: &ExecutorId, mut start: ExecutorStart) {
        let written = self.append(Fact::ExecutorStarting(Box::new(start.clone())));
        if !start.gpus.is_empty() {
            self.set_gpu_variables(&mut start.info.command.environment, &start.gpus, false);
        }
        self.effect_queue.push(written, Body::StartExecutor(Box::new(start)));
        self.set_phase(framework, id, Phase::Starting, Some(self.config.registration_timeout));
    }

    /// Starts an executor again. The new process adopts the tasks that were, or may have been, sent to the old process.
    fn restart(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let token = self.next_token();
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "every caller has just found the executor");
            return;
        };
        executor.token.clone_from(&token);
        let start = ExecutorStart {
            framework: framework.clone(),
            info: executor.info.clone(),
            token,
            role: executor.role.clone(),
            user: executor.user.clone(),
            gpus: executor.gpus.clone(),
        };
        self.orphan_tasks(framework, id);
        self.start(framework, id, start);
    }

    /// Prepares an executor's tasks for a restart of the executor. The new process adopts the tasks, and numbers their
    /// status updates from 1 again.
    pub(crate) fn orphan_tasks(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        for key in self.tasks_of(framework, id) {
            let Some(task) = self.frameworks.change_task(&key) else { continue };
            task.number = 0;
            task.is_from_earlier_start = true;
            if task.delivery == Delivery::Sent {
                task.delivery = Delivery::Orphaned;
            }
        }
    }

    /// Creates the secret token for one start of an executor. An executor cannot guess other tokens from its own token.
    fn next_token(&mut self) -> String {
        self.starts += 1;
        let digest = Sha256::digest(format!("{}-{}", self.config.nonce, self.starts));
        let half = digest[..16].iter().fold(0_u128, |number, byte| number << 8 | u128::from(*byte));
        format!("{half:032x}")
    }

    /// Sets an executor's phase and cancels its timer. If `limit` is given, a new timer fires after that time.
    pub(crate) fn set_phase(
        &mut self,
        framework: &FrameworkId,
        id: &ExecutorId,
        phase: Phase,
        limit: Option<Duration>,
    ) {
        let now = self.now.monotonic;
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "every caller has just found or added the executor");
            return;
        };
        executor.phase = phase;
        let timer = limit.map(|limit| self.timers.set(now + limit, Timer::Executor(framework.clone(), id.clone())));
        self.timers.cancel(std::mem::replace(&mut executor.timer, timer));
    }

    pub(crate) fn on_executor_timer(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "an executor's timer is cancelled when the executor is removed");
            return;
        };
        executor.timer = None;
        if let Some(message) = executor.exited.take() {
            self.on_executor_dead(framework, id, &message);
            return;
        }
        match executor.phase {
            Phase::Starting => {
                let message = format!("the executor did not subscribe within {:?}", self.config.registration_timeout);
                self.kill_executor(framework, id, Some((Reason::ExecutorRegistrationTimeout, message)));
            }
            Phase::Disconnected => {
                let message = format!("the executor did not reconnect within {:?}", self.config.reconnect_timeout);
                self.kill_executor(framework, id, Some((Reason::ExecutorReregistrationTimeout, message)));
            }
            Phase::RestartBackoff => self.restart(framework, id),
            Phase::Connected(connection) => {
                if executor.tasks.is_empty() {
                    self.send_to_executor(None, connection, ToExecutor::Shutdown { grace: None });
                    self.set_phase(
                        framework,
                        id,
                        Phase::ShuttingDown(Some(connection)),
                        Some(self.config.shutdown_grace),
                    );
                }
            }
            Phase::ShuttingDown(_) | Phase::Killing => self.kill_executor(framework, id, None),
        }
    }

    /// Tells the shell to kill an executor's process. The agent only decides what happens to the executor's tasks once
    /// the process has exited.
    pub(crate) fn kill_executor(&mut self, framework: &FrameworkId, id: &ExecutorId, fault: Option<(Reason, String)>) {
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "every caller has just found the executor");
            return;
        };
        executor.fault = fault.or_else(|| executor.fault.take());
        let token = executor.token.clone();
        if let Some(connection) = executor.any_connection() {
            self.connections.remove(&connection);
            self.close_executor(connection, crate::ExecutorCloseReason::Superseded);
        }
        let framework_id = framework.clone();
        let executor_id = id.clone();
        self.effect_queue.push(None, Body::KillExecutor { framework: framework_id, executor: executor_id, token });
        self.set_phase(framework, id, Phase::Killing, Some(self.config.shutdown_grace));
    }

    pub(crate) fn on_executor_oom_killed(&mut self, framework: &FrameworkId, id: &ExecutorId, token: &str, how: &str) {
        if let Some(executor) = self.frameworks.change_executor(framework, id).filter(|known| known.token == token) {
            executor
                .fault
                .get_or_insert_with(|| (Reason::ContainerLimitationMemory, format!("the executor ended: {how}")));
        }
    }

    pub(crate) fn on_executor_exited(
        &mut self,
        framework: &FrameworkId,
        id: &ExecutorId,
        token: &str,
        message: &str,
        is_success: bool,
    ) {
        // The report of the exit may arrive late, after the agent has already removed or restarted the executor.
        let Some(executor) = self.frameworks.change_executor(framework, id) else { return };
        if executor.token != token || executor.phase == Phase::RestartBackoff {
            return;
        }
        executor.has_succeeded = is_success;
        if executor.any_connection().is_some() {
            // The executor's last messages may still be unread, so wait until the executor's connection closes.
            executor.exited = Some(message.to_owned());
            let phase = executor.phase;
            self.set_phase(framework, id, phase, Some(DISCONNECT_TIMEOUT));
            return;
        }
        self.on_executor_dead(framework, id, message);
    }

    /// Fails the tasks that are queued for an executor that cannot start. The machine is at fault, so another attempt
    /// to start the executor would fail too.
    pub(crate) fn on_executor_cannot_start(
        &mut self,
        framework: &FrameworkId,
        id: &ExecutorId,
        token: &str,
        message: &str,
        unknown_user: Option<&str>,
    ) {
        if self.frameworks.executor(framework, id).is_some_and(|executor| executor.token == token) {
            let why = format!("the agent cannot start the task's executor: {message}");
            self.fail_queued(framework, id, (Reason::ContainerLaunchFailed, &why), unknown_user);
        }
    }

    /// Starts an executor whose start is in the journal, but whose process was never created because the agent
    /// restarted. The tasks that were meant for that process cannot have run, so the agent queues them again.
    pub(crate) fn on_executor_never_ran(&mut self, framework: &FrameworkId, id: &ExecutorId, token: &str) {
        if self.frameworks.executor(framework, id).is_none_or(|executor| executor.token != token) {
            return;
        }
        let tasks = self.tasks_of(framework, id);
        for key in &tasks {
            if let Some(task) = self.frameworks.change_task(key)
                && task.delivery == Delivery::Sent
            {
                task.delivery = Delivery::Queued;
            }
        }
        let framework_state = self.frameworks.by_id.get(framework).map_or(FrameworkState::Active, |known| known.state);
        if tasks.is_empty() || framework_state != FrameworkState::Active || self.is_stopping {
            self.on_executor_dead(framework, id, "it was never started");
        } else {
            self.restart(framework, id);
        }
    }

    /// Handles the death of an executor. The caller has already handled all messages from the executor.
    pub(crate) fn on_executor_dead(&mut self, framework: &FrameworkId, id: &ExecutorId, message: &str) {
        let Some(executor) = self.frameworks.executor(framework, id) else {
            debug_assert!(false, "every caller has just found the executor");
            return;
        };
        let was_stable = executor.connected_at.is_some_and(|since| self.now.monotonic.since(since) >= STABLE_UPTIME);
        let expected = matches!(executor.phase, Phase::ShuttingDown(_));
        if let Some(connection) = executor.any_connection() {
            self.connections.remove(&connection);
            self.close_executor(connection, crate::ExecutorCloseReason::Replaced);
        }
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "the executor was found above");
            return;
        };
        let was_connected = executor.connected_at.take().is_some();
        executor.exited = None;
        executor.restarts = if was_stable || expected { 1 } else { executor.restarts + 1 };
        let fault = executor.fault.take();
        if !executor.is_built_in() {
            if was_connected {
                self.drop_unstarted(framework, id, message);
            }
            self.end_with_tasks(framework, id, fault, message);
            return;
        }
        if let Some((reason @ Reason::ExecutorRegistrationTimeout, why)) = &fault {
            self.fail_queued(framework, id, (*reason, why), None);
        }
        self.restart_or_remove(framework, id, message);
    }

    /// Restarts a dead built-in executor if the executor has tasks. Otherwise, removes the executor.
    ///
    /// If the executor has died too often in a row, the agent fails the tasks that it has not sent to the executor yet.
    /// The agent does not fail the tasks that it has sent, because their processes may still run. It keeps restarting
    /// the executor, so that a new process of the executor can adopt these tasks.
    fn restart_or_remove(&mut self, framework: &FrameworkId, id: &ExecutorId, message: &str) {
        let Some(executor) = self.frameworks.executor(framework, id) else {
            debug_assert!(false, "on_executor_dead has just found the executor");
            return;
        };
        let restarts = executor.restarts;
        let restart_delay = executor.restart_delay(self.config.restart_backoff);
        if self.conditions.is_disk_full() && restarts > 1 {
            let why = format!("the agent's disk is full, and the built-in executor keeps ending: {message}");
            self.fail_queued(framework, id, (Reason::ExecutorTerminated, &why), None);
        } else if restarts > self.config.restarts_max {
            let why = format!("the built-in executor ended {restarts} times in a row; the last time: {message}");
            self.fail_queued(framework, id, (Reason::ExecutorTerminated, &why), None);
        }
        if self.tasks_of(framework, id).is_empty() {
            self.remove_executor(framework, id);
        } else if restart_delay.is_zero() {
            self.restart(framework, id);
        } else {
            self.set_phase(framework, id, Phase::RestartBackoff, Some(restart_delay));
        }
    }

    /// Fails the tasks that were never sent to this executor.
    fn fail_queued(
        &mut self,
        framework: &FrameworkId,
        id: &ExecutorId,
        (reason, why): (Reason, &str),
        unknown_user: Option<&str>,
    ) {
        for key in self.tasks_of(framework, id) {
            if self.frameworks.task(&key).is_some_and(|task| task.delivery == Delivery::Queued) {
                let fault = self.note_executor_fault(why, unknown_user);
                self.make_update_with(&key, (TaskState::Failed, reason, why), fault.as_ref());
            }
        }
    }

    pub(crate) fn end_with_tasks(
        &mut self,
        framework: &FrameworkId,
        id: &ExecutorId,
        fault: Option<(Reason, String)>,
        message: &str,
    ) {
        let framework_state = self.frameworks.by_id.get(framework).map_or(FrameworkState::Active, |known| known.state);
        let (state, reason, why) = match fault {
            _ if framework_state != FrameworkState::Active => {
                (TaskState::Killed, Reason::FrameworkRemoved, "the framework was removed".to_owned())
            }
            _ if self.is_stopping => (TaskState::Killed, Reason::AgentDisconnected, "the agent was stopped".to_owned()),
            Some((reason, why)) => (TaskState::Failed, reason, why),
            None => (TaskState::Failed, Reason::ExecutorTerminated, format!("the executor ended: {message}")),
        };
        for key in self.tasks_of(framework, id) {
            let is_killed = self.frameworks.task(&key).is_some_and(|task| task.kill.is_some());
            let is_killed = is_killed && reason == Reason::ExecutorTerminated;
            self.make_update(&key, if is_killed { TaskState::Killed } else { state }, reason, &why);
        }
        let held = self.take_held_launches(framework, id);
        self.remove_executor(framework, id);
        if !id.is_built_in() && framework_state != FrameworkState::Abandoned {
            let framework = framework.clone();
            let executor = id.clone();
            let message = message.to_owned();
            self.send_to_master(None, FromAgent::ExecutorExited { framework, executor, message });
        }
        for order in held {
            self.launch(order);
        }
    }

    fn remove_executor(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let Some(executor) = self.frameworks.remove_executor(framework, id) else {
            debug_assert!(false, "every caller has found the executor, and only this function removes it");
            return;
        };
        self.timers.cancel(executor.timer);
        self.append(Fact::ExecutorEnded { framework: framework.clone(), executor: id.clone() });
        self.frameworks.remove_if_empty(framework);
    }

    /// Checks whether a connected built-in executor has no tasks left. In that case, the agent starts the executor's
    /// idle timeout. If the framework or the agent is stopping, the agent shuts the executor down at once instead.
    pub(crate) fn on_task_over(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        // The framework or the executor may be missing, because a refused task ends without ever having an executor.
        let Some(known) = self.frameworks.by_id.get(framework) else { return };
        let framework_state = known.state;
        let Some(executor) = known.executors.get(id) else { return };
        let Some(connection) = executor.connection() else { return };
        if !executor.is_built_in() || !executor.tasks.is_empty() || executor.timer.is_some() {
            return;
        }
        if framework_state == FrameworkState::Active && !self.is_stopping {
            self.set_phase(framework, id, Phase::Connected(connection), Some(self.config.idle_timeout));
        } else {
            self.send_to_executor(None, connection, ToExecutor::Shutdown { grace: None });
            self.set_phase(framework, id, Phase::ShuttingDown(Some(connection)), Some(self.config.shutdown_grace));
        }
    }

    /// Cancels the idle timeout of a connected executor that gets a new task.
    pub(crate) fn stop_idling(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "record_launch has just found the executor");
            return;
        };
        self.timers.cancel(executor.timer.take());
    }

    /// Returns the executor's tasks that have not ended.
    pub(crate) fn tasks_of(&self, framework: &FrameworkId, id: &ExecutorId) -> Vec<TaskKey> {
        let tasks = self.frameworks.executor(framework, id).map(|executor| &executor.tasks).into_iter().flatten();
        tasks.map(|task| TaskKey { framework: framework.clone(), task: task.clone() }).collect()
    }
}
