//! Kills tasks. The agent ends a queued task at once. For a running task, the agent sends the kill to the executor as
//! soon as the executor is connected.

use crate::{
    Agent, ConnectionId,
    executors::{Executor, Phase},
    sabotage::Switch,
    tasks::{Delivery, Task},
    timers::Timer,
};
use proto_types::{
    ExecutorId, FrameworkId, KillPolicy, TaskId, TaskKey, TaskState,
    capabilities::Capability,
    control::TaskControl,
    executor_messages::ToExecutor,
    link::{ExecutorMessage, KillCause},
    old_forms,
    status::Reason,
};
use std::{collections::BTreeMap, time::Duration};

/// The message for a task that is killed before any executor has seen it.
const KILLED_EARLY: &str = "killed before it was started";

/// The extra time that a custom executor gets to stop a task, after the drain time and the grace period. If the
/// executor needs longer, the agent kills the executor. The margin is generous, because killing the executor also ends
/// the executor's other tasks.
const SLOW_KILL_MARGIN: Duration = Duration::from_secs(20);

impl Agent {
    pub(crate) fn on_kill(
        &mut self,
        framework: &FrameworkId,
        tasks: Vec<TaskId>,
        policy: KillPolicy,
        max_grace: Option<Duration>,
    ) {
        let mut running: BTreeMap<(ConnectionId, KillPolicy), Vec<TaskId>> = BTreeMap::new();
        for task in tasks {
            let key = TaskKey { framework: framework.clone(), task };
            let policy = max_grace.map_or(policy, |max_time| self.limit_kill_policy(&key, policy, max_time));
            let connection = self.kill(&key, policy, Reason::TaskKilledDuringLaunch);
            if let Some(max_time) = max_grace {
                self.limit_kill(&key, max_time);
            }
            if let Some(connection) = connection {
                self.limit_sent_kill(&key, policy);
                running.entry((connection, policy)).or_default().push(key.task);
            }
        }
        for ((connection, policy), tasks) in running {
            self.send_to_executor(None, connection, ToExecutor::Kill { tasks, policy });
        }
    }

    /// Records why the master kills these tasks. A task that already has a cause keeps it.
    pub(crate) fn record_kill_cause(&mut self, framework: &FrameworkId, tasks: &[TaskId], cause: KillCause) {
        for task in tasks {
            if let Some(task) =
                self.frameworks.change_task(&TaskKey { framework: framework.clone(), task: task.clone() })
            {
                task.kill_cause.get_or_insert(cause);
            }
        }
    }

    /// Fills the unset fields of a kill policy from the task's own policy, and then from the agent's defaults. If the
    /// drain time and the grace period together exceed `max_time`, the drain time is shortened first, and then the
    /// grace period.
    fn limit_kill_policy(&self, key: &TaskKey, given: KillPolicy, max_time: Duration) -> KillPolicy {
        let own = self.frameworks.task(key).and_then(|task| task.info.as_ref()).map(|info| info.kill_policy);
        let policy = given.or(own.unwrap_or_default());
        let grace = policy.grace.unwrap_or(self.config.kill_grace).min(max_time);
        let drain = policy.drain.unwrap_or_default().min(max_time - grace);
        KillPolicy { drain: Some(drain), grace: Some(grace) }
    }

    /// Sets the deadline by which a custom executor must have stopped a task whose kill is being sent now. The deadline
    /// counts from now, because the drain time and the grace period only start when the executor gets the kill.
    fn limit_sent_kill(&mut self, key: &TaskKey, policy: KillPolicy) {
        let KillPolicy { drain, grace } = self.limit_kill_policy(key, policy, Duration::MAX);
        self.limit_kill(key, [drain, grace].into_iter().flatten().fold(SLOW_KILL_MARGIN, Duration::saturating_add));
    }

    /// Sets the deadline by which a custom executor must have stopped a task, so that a hanging executor cannot keep
    /// the task running. If the task already has an earlier deadline, that deadline stays. The built-in executor needs
    /// no deadline, because it sends SIGKILL by itself.
    fn limit_kill(&mut self, key: &TaskKey, max_time: Duration) {
        let due = self.now.monotonic + max_time.saturating_add(self.config.shutdown_grace);
        let runs_on_custom_executor = |task: &&Task| !task.is_over() && !task.executor.is_built_in();
        let Some(task) = self.frameworks.task(key).filter(runs_on_custom_executor) else { return };
        let old = task.kill_limit;
        if old.is_some_and(|limit| limit.due() <= due) {
            return;
        }
        let limit = self.timers.set(due, Timer::KillLimit(key.clone()));
        self.timers.cancel(old);
        if let Some(task) = self.frameworks.change_task(key) {
            task.kill_limit = Some(limit);
        }
    }

    /// Kills a custom executor and all its processes, because the executor has not stopped a task in time.
    pub(crate) fn on_kill_limit(&mut self, key: &TaskKey) {
        let Some(task) = self.frameworks.task(key).filter(|task| !task.is_over()) else { return };
        let id = task.executor.clone();
        let Some(executor) = self.frameworks.executor(&key.framework, &id) else { return };
        if executor.phase == Phase::Killing || executor.exited.is_some() {
            return;
        }
        let message = format!("the executor was killed because it did not stop task {} in time", key.task);
        self.kill_executor(&key.framework, &id, Some((Reason::ExecutorTerminated, message)));
    }

    /// Records that the task must be killed. Returns the executor's connection if the caller must send the kill now.
    pub(crate) fn kill(&mut self, key: &TaskKey, policy: KillPolicy, reason: Reason) -> Option<ConnectionId> {
        let Some(task) = self.frameworks.task(key) else {
            if !self.end_successor(key, TaskState::Killed, reason, KILLED_EARLY)
                && !self.kill_held(key, reason, KILLED_EARLY)
            {
                self.report_missing(key);
            }
            return None;
        };
        if task.is_over() {
            return None;
        }
        if task.delivery == Delivery::Queued {
            self.kill_queued(key, reason);
            return None;
        }
        let executor = self.frameworks.executor(&key.framework, &task.executor);
        let connection = executor.and_then(Executor::any_connection);
        if connection.is_none() && self.breaks(Switch::ForgetKill) {
            return None;
        }
        let task = self.frameworks.change_task(key)?;
        task.kill = Some(task.kill.unwrap_or_default().and(policy));
        connection
    }

    /// Kills a task that was never sent to its executor. The other tasks of the same task group are killed too.
    fn kill_queued(&mut self, key: &TaskKey, reason: Reason) {
        let group = self.frameworks.task(key).and_then(|task| task.group);
        let members = group.and_then(|group| self.frameworks.members.get(&group).cloned());
        for key in members.unwrap_or_else(|| [key.clone()].into()) {
            self.make_update(&key, TaskState::Killed, reason, KILLED_EARLY);
        }
    }

    /// Sends a newly connected executor the kills that were requested while it was disconnected.
    pub(crate) fn send_kills(&mut self, connection: ConnectionId, keys: &[TaskKey]) {
        let mut kills: BTreeMap<KillPolicy, Vec<TaskId>> = BTreeMap::new();
        for key in keys {
            if let Some(policy) = self.frameworks.task(key).and_then(|task| task.kill) {
                self.limit_sent_kill(key, policy);
                kills.entry(policy).or_default().push(key.task.clone());
            }
        }
        for (policy, tasks) in kills {
            self.send_to_executor(None, connection, ToExecutor::Kill { tasks, policy });
        }
    }

    /// Passes a `TaskControl`, such as a new time limit for a task, to the built-in executor.
    ///
    /// An executor keeps running when its agent is upgraded, so the executor may have an older version. If the executor
    /// does not know the message `ControlTask`, the agent sends the same request as text.
    pub(crate) fn on_control_task(&mut self, framework: &FrameworkId, control: TaskControl) {
        if control.drops_successors {
            let first = TaskKey { framework: framework.clone(), task: control.task.clone() };
            self.drop_successors(&first, "its framework dropped this task before it started");
        }
        let Some(executor) = self.frameworks.executor(framework, &ExecutorId::built_in()) else { return };
        let Some(connection) = executor.connection() else { return };
        let message = if executor.capabilities.contains(Capability::TaskControl) {
            ToExecutor::ControlTask(control)
        } else {
            ToExecutor::Message(old_forms::control_text(&control).into_bytes())
        };
        self.send_to_executor(None, connection, message);
    }

    pub(crate) fn on_message_for_executor(&mut self, message: ExecutorMessage) {
        let executor = self.frameworks.executor(&message.framework, &message.executor);
        if let Some(connection) = executor.and_then(Executor::connection) {
            self.send_to_executor(None, connection, ToExecutor::Message(message.data));
        }
    }
}
