//! Handles the connections of executors: subscription, reconnection and incoming messages.

use crate::{
    Agent, Body, ConnectionId, ExecutorCloseReason, executors::Phase, frameworks::FrameworkState, tasks::Delivery,
    timers::Timer,
};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, KillPolicy, TaskId, TaskKey,
    capabilities::Capabilities,
    executor_messages::{FromExecutor, Subscription, ToExecutor},
    link::{ExecutorMessage, FromAgent},
};
use std::collections::BTreeSet;

impl Agent {
    /// Returns the id and the Unix user of the executor on this connection. The user is `None` if the executor runs as
    /// the agent's user.
    #[must_use]
    pub fn executor_of(&self, connection: ConnectionId) -> Option<(ExecutorId, Option<String>)> {
        let (framework, id) = self.connections.get(&connection)?;
        let executor = self.frameworks.executor(framework, id)?;
        Some((id.clone(), executor.info.command.user.clone().or_else(|| executor.user.clone())))
    }

    pub(crate) fn on_executor(&mut self, connection: ConnectionId, message: FromExecutor) {
        let bound = self.connections.get(&connection).cloned();
        match (bound, message) {
            (None, FromExecutor::Subscribe(subscription)) => self.on_subscribe(connection, subscription),
            (Some(_), FromExecutor::Subscribe(_)) => {
                self.close_executor(connection, ExecutorCloseReason::ProtocolError("it subscribed twice"));
                self.on_executor_closed(connection);
            }
            (None, _) => self.close_executor(
                connection,
                ExecutorCloseReason::ProtocolError("it sent a message before it subscribed"),
            ),
            (Some((framework, executor)), FromExecutor::Updates(updates)) => {
                self.on_updates(connection, &framework, &executor, updates);
            }
            (Some((framework, executor)), FromExecutor::Message(data)) => {
                self.send_to_master(None, FromAgent::Message(ExecutorMessage { framework, executor, data }));
            }
        }
    }

    pub(crate) fn on_executor_closed(&mut self, connection: ConnectionId) {
        // The connection is unknown if the executor never subscribed, or if the agent has already closed the
        // connection.
        let Some((framework, id)) = self.connections.remove(&connection) else { return };
        let due = self.now.monotonic + self.config.reconnect_timeout;
        let Some(executor) = self.frameworks.change_executor(&framework, &id) else { return };
        if let Some(message) = executor.exited.take() {
            executor.phase = Phase::Disconnected;
            self.on_executor_dead(&framework, &id, &message);
            return;
        }
        match executor.phase {
            Phase::Connected(present) if present == connection => {
                executor.phase = Phase::Disconnected;
                let timer = self.timers.set(due, Timer::Executor(framework, id));
                self.timers.cancel(executor.timer.replace(timer));
            }
            Phase::ShuttingDown(Some(present)) if present == connection => executor.phase = Phase::ShuttingDown(None),
            _ => {}
        }
    }

    fn on_subscribe(&mut self, connection: ConnectionId, subscription: Subscription) {
        let Subscription { framework, executor: id, token, tasks, unacknowledged, pid, capabilities } = subscription;
        let Some(executor) = self.frameworks.executor(&framework, &id) else {
            self.send_to_executor(None, connection, ToExecutor::Shutdown { grace: None });
            self.close_executor(connection, ExecutorCloseReason::Unknown);
            return;
        };
        if executor.token != token || matches!(executor.phase, Phase::Killing | Phase::RestartBackoff) {
            self.close_executor(connection, ExecutorCloseReason::Superseded);
            return;
        }
        if let Some(old) = executor.any_connection() {
            self.connections.remove(&old);
            self.close_executor(old, ExecutorCloseReason::Replaced);
        }
        self.bind(connection, &framework, &id, pid, capabilities);
        self.send_subscribed(connection);
        if !unacknowledged.is_empty() {
            self.on_updates(connection, &framework, &id, unacknowledged);
        }
        self.reconcile_tasks(connection, &framework, &id, tasks);
        self.resume_executor(&framework, &id);
    }

    fn bind(
        &mut self,
        connection: ConnectionId,
        framework: &FrameworkId,
        id: &ExecutorId,
        pid: u32,
        capabilities: Capabilities,
    ) {
        self.connections.insert(connection, (framework.clone(), id.clone()));
        let now = self.now.monotonic;
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "on_subscribe has just found the executor");
            return;
        };
        executor.pid = pid;
        executor.capabilities = capabilities;
        executor.connected_at = Some(now);
        if let Phase::ShuttingDown(_) = executor.phase {
            executor.phase = Phase::ShuttingDown(Some(connection));
            return;
        }
        executor.phase = Phase::Connected(connection);
        self.timers.cancel(executor.timer.take());
    }

    fn send_subscribed(&mut self, connection: ConnectionId) {
        // An agent that was marked as GONE has no id. It still accepts its executors, because it must stop them. The
        // message `Subscribed` needs an agent id, so such an agent sends the dummy id "none".
        let Some(agent) = self.id.clone().or_else(|| AgentId::new("none").ok()) else {
            debug_assert!(false, "the placeholder is a valid id");
            return;
        };
        let hostname = self.info.hostname.clone();
        let kill_grace = self.config.kill_grace;
        self.send_to_executor(None, connection, ToExecutor::Subscribed { agent, hostname, kill_grace });
    }

    /// Compares the tasks that the executor reports with the tasks that the agent has assigned to the executor. The
    /// agent sends the missing tasks to the executor, and tells the executor to kill any surplus tasks.
    fn reconcile_tasks(
        &mut self,
        connection: ConnectionId,
        framework: &FrameworkId,
        id: &ExecutorId,
        reported: Vec<TaskId>,
    ) {
        let reported: BTreeSet<TaskId> = reported.into_iter().collect();
        let Some(executor) = self.frameworks.executor(framework, id) else {
            debug_assert!(false, "on_subscribe has found the executor, and updates never remove one");
            return;
        };
        let is_shutting_down = matches!(executor.phase, Phase::ShuttingDown(_));
        let key = |task: &TaskId| TaskKey { framework: framework.clone(), task: task.clone() };
        let surplus: Vec<TaskId> = reported.iter().filter(|task| !executor.tasks.contains(*task)).cloned().collect();
        let held: Vec<TaskKey> = executor.tasks.iter().map(key).collect();
        let missing: Vec<TaskKey> = executor.tasks.iter().filter(|task| !reported.contains(*task)).map(key).collect();
        for key in &held {
            if reported.contains(&key.task)
                && let Some(task) = self.frameworks.change_task(key)
                && task.delivery == Delivery::Queued
            {
                task.delivery = Delivery::Sent;
            }
        }
        if !surplus.is_empty() {
            self.send_to_executor(None, connection, ToExecutor::Kill { tasks: surplus, policy: KillPolicy::UNDRAINED });
        }
        if is_shutting_down {
            self.send_to_executor(None, connection, ToExecutor::Shutdown { grace: None });
            return;
        }
        self.deliver(connection, missing);
        self.send_kills(connection, &held);
    }

    /// Shuts a newly connected executor down if its framework or the agent is stopping. Otherwise, starts the idle
    /// timeout if this is a built-in executor without tasks.
    fn resume_executor(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let framework_state = self.frameworks.by_id.get(framework).map_or(FrameworkState::Active, |known| known.state);
        if framework_state != FrameworkState::Active || self.is_stopping {
            self.shut_down_executor(framework, id);
        }
        self.on_task_over(framework, id);
    }

    pub(crate) fn close_executor(&mut self, connection: ConnectionId, why: ExecutorCloseReason) {
        self.effect_queue.push(None, Body::CloseExecutor(connection, why));
    }
}
