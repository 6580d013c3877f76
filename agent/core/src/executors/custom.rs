//! Ends the tasks that a custom executor never got.

use crate::{Agent, ConnectionId, frameworks::FrameworkState, tasks::Delivery};
use proto_types::{ExecutorId, FrameworkId, TaskId, TaskKey, TaskState, status::Reason};

impl Agent {
    fn takes_launches(&self, framework: &FrameworkId) -> bool {
        !self.ending && self.frameworks.all.get(framework).is_none_or(|known| known.state == FrameworkState::Active)
    }

    /// An executor that stops when it is idle can miss a launch. After a crash, or if it never served a task, it may
    /// have begun one without a word, and would do the same again.
    pub(super) fn drop_unstarted(&mut self, framework: &FrameworkId, id: &ExecutorId, message: &str) {
        let Some(executor) = self.frameworks.executor(framework, id) else { return };
        let has_stopped = executor.has_succeeded && executor.has_ended_task;
        if !self.takes_launches(framework) {
            return;
        }
        let why = format!("the executor ended before it got the task: {message}");
        for key in self.tasks_of(framework, id) {
            let Some(task) = self.frameworks.task(&key) else { continue };
            let is_missed = has_stopped && task.delivery == Delivery::Sent && task.latest.state == TaskState::Staging;
            if is_missed || task.delivery == Delivery::Queued {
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
