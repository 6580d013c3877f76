//! Shuts custom executors down and replaces them. Also ends the tasks that a custom executor never received.

use crate::{Agent, ConnectionId, executors::Phase, frameworks::FrameworkState, tasks::Delivery};
use proto_types::{ExecutorId, FrameworkId, KillPolicy, TaskId, TaskKey, TaskState, link::AgentLaunch, status::Reason};

impl Agent {
    fn takes_launches(&self, framework: &FrameworkId) -> bool {
        !self.is_stopping
            && self.frameworks.by_id.get(framework).is_none_or(|known| known.state == FrameworkState::Active)
    }

    pub(crate) fn on_shutdown_executor(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let Some(executor) = self.frameworks.executor(framework, id).filter(|executor| !executor.is_built_in()) else {
            return;
        };
        let held = executor.held.iter().flat_map(|order| &order.launch.tasks);
        let held: Vec<_> = held.map(|task| TaskKey { framework: framework.clone(), task: task.id.clone() }).collect();
        for key in held.into_iter().chain(self.tasks_of(framework, id)) {
            self.kill(&key, KillPolicy::UNDRAINED, Reason::TaskKilledDuringLaunch);
        }
        self.shut_down_executor(framework, id);
    }

    /// Postpones a launch until an old custom executor with the same id has exited. Returns the launch if it need not
    /// wait.
    ///
    /// A launch waits in two cases. In the first case, the old executor is already stopping. In the second case, the
    /// old executor has no tasks, and the launch has a different `ExecutorInfo`. This function then shuts the old
    /// executor down.
    pub(crate) fn hold_for_next_executor(&mut self, order: AgentLaunch) -> Option<AgentLaunch> {
        let wanted = order.launch.executor.as_ref().filter(|wanted| !wanted.id.is_built_in());
        let Some(wanted) = wanted.filter(|_| self.takes_launches(&order.framework)) else { return Some(order) };
        let Some(present) = self.frameworks.executor(&order.framework, &wanted.id) else { return Some(order) };
        let is_ending = present.exited.is_some() || matches!(present.phase, Phase::ShuttingDown(_) | Phase::Killing);
        if !is_ending {
            if !present.tasks.is_empty() || present.info == *wanted {
                return Some(order);
            }
            self.shut_down_executor(&order.framework, &wanted.id);
        }
        self.frameworks.change_executor(&order.framework, &wanted.id)?.held.push(order);
        None
    }

    /// Kills a task whose launch is waiting for an old executor to exit. The task and the rest of its group are
    /// reported as killed. Returns false if the task is in no such launch.
    pub(crate) fn kill_held(&mut self, key: &TaskKey, reason: Reason, message: &str) -> bool {
        let Some(known) = self.frameworks.by_id.get_mut(&key.framework) else { return false };
        let mut killed = Vec::new();
        for (id, executor) in &mut known.executors {
            for AgentLaunch { role, launch, .. } in &mut executor.held {
                let ends_all = launch.group && launch.tasks.iter().any(|task| task.id == key.task);
                let tasks = launch.tasks.extract_if(.., |task| ends_all || task.id == key.task);
                killed.extend(tasks.map(|task| (task.id.clone(), id.clone(), role.clone())));
            }
            executor.held.retain(|order| !order.launch.tasks.is_empty());
        }
        for (task, executor, role) in &killed {
            let key = TaskKey { framework: key.framework.clone(), task: task.clone() };
            self.report_not_launched(&key, executor, role, TaskState::Killed, reason, message);
        }
        !killed.is_empty()
    }

    /// Drops the launches that wait for an old executor to exit. The agent calls this when it loses its master. The
    /// next registration does not list the tasks of these launches, so the tasks must not start afterwards.
    pub(crate) fn forget_held_launches(&mut self) {
        for known in self.frameworks.by_id.values_mut() {
            for executor in known.executors.values_mut() {
                executor.held.clear();
            }
        }
    }

    /// Removes the launches that wait for this executor's exit, and returns them so that the caller can start them.
    ///
    /// If the framework or the agent is stopping, this function passes the launches to `launch`, which refuses them,
    /// and returns nothing. The refusal cannot wait, because the caller removes the executor next. That may also remove
    /// the framework's record, which says that the framework is stopping.
    pub(super) fn take_held_launches(&mut self, framework: &FrameworkId, id: &ExecutorId) -> Vec<AgentLaunch> {
        let Some(executor) = self.frameworks.change_executor(framework, id) else {
            debug_assert!(false, "end_with_tasks removes the executor only after this call");
            return Vec::new();
        };
        let mut held = std::mem::take(&mut executor.held);
        if !self.takes_launches(framework) {
            for order in held.drain(..) {
                self.launch(order);
            }
        }
        held
    }

    /// Reports the tasks that a dead custom executor never received as DROPPED, so that the scheduler can launch them
    /// again.
    ///
    /// A task that is still queued has certainly not reached the executor. For a task that was sent but has no update
    /// yet, the agent must guess. An executor that has ended an earlier task and then exits with 0 has probably exited
    /// because it was idle, just before the task arrived. The agent drops a sent task only in that case. In any other
    /// case, the task itself may have made the executor exit, and a new launch would fail again.
    pub(super) fn drop_unstarted(&mut self, framework: &FrameworkId, id: &ExecutorId, message: &str) {
        let Some(executor) = self.frameworks.executor(framework, id) else {
            debug_assert!(false, "on_executor_dead has just found the executor");
            return;
        };
        let has_stopped = executor.has_succeeded && executor.has_ended_task;
        if !self.takes_launches(framework) {
            return;
        }
        let why = format!("the executor ended before it got the task: {message}");
        for key in self.tasks_of(framework, id) {
            let Some(task) = self.frameworks.task(&key) else { continue };
            let is_missed = has_stopped && task.delivery == Delivery::Sent && task.latest.state == TaskState::Staging;
            if is_missed && task.kill.is_none() || task.delivery == Delivery::Queued {
                self.make_update(&key, TaskState::Dropped, Reason::ExecutorTerminated, &why);
            }
        }
    }

    pub(crate) fn on_sandboxes_failed(
        &mut self,
        connection: ConnectionId,
        tasks: Vec<TaskId>,
        message: &str,
        is_machine_fault: bool,
    ) {
        // The executor may have disconnected while the shell was creating the sandboxes.
        let Some((framework, _)) = self.connections.get(&connection).cloned() else { return };
        for task in tasks {
            let key = TaskKey { framework: framework.clone(), task };
            let Some(task) = self.frameworks.task(&key).filter(|task| !task.is_over()) else { continue };
            let is_dropped = is_machine_fault && task.latest.state == TaskState::Staging;
            let fault = is_dropped.then(|| self.note_executor_fault(message, None)).flatten();
            self.make_update_with(&key, (TaskState::Failed, Reason::ContainerLaunchFailed, message), fault.as_ref());
        }
    }
}
