//! Numbers status updates, keeps them until the agent has stored them, and sends them again on each connection.

use crate::{
    Effect, Executor, MESSAGE_BYTES_MAX,
    task::{Phase, Task},
};
use proto_types::{
    TaskId, TaskState, TaskStatus,
    capabilities::Capabilities,
    executor_messages::{FromExecutor, NumberedStatus, Subscription},
    status::Source,
    time::Wall,
    weight::shortened,
};

impl Executor {
    pub(crate) fn report(&mut self, id: &TaskId, mut status: TaskStatus) {
        status.message = shortened(status.message, MESSAGE_BYTES_MAX);
        let Some(task) = self.tasks.get_mut(id) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        task.number += 1;
        let numbered = NumberedStatus { number: task.number, status };
        task.updates.push_back(numbered.clone());
        self.new_updates.push(numbered);
    }

    /// Sends the updates that the current inputs have caused. Without a connection, they go out with the next
    /// subscription.
    pub(crate) fn send_new_updates(&mut self) {
        let new_updates = std::mem::take(&mut self.new_updates);
        if self.connected && !new_updates.is_empty() {
            self.send(FromExecutor::Updates(new_updates));
        }
    }

    pub(crate) fn on_connected(&mut self) {
        self.connected = true;
        self.subscribed = false;
        self.new_updates.clear();
        let running = self.tasks.iter().filter(|(_, task)| !task.is_over());
        let subscription = Subscription {
            framework: self.identity.framework.clone(),
            executor: self.identity.executor.clone(),
            token: self.identity.token.clone(),
            tasks: running.map(|(id, _)| id.clone()).collect(),
            unacknowledged: self.tasks.values().flat_map(|task| task.updates.iter().cloned()).collect(),
            pid: self.identity.pid,
            capabilities: Capabilities::EXECUTOR,
        };
        self.send(FromExecutor::Subscribe(subscription));
    }

    fn send(&mut self, message: FromExecutor) {
        self.effects.extend(message.split().into_iter().map(Effect::ToAgent));
    }

    pub(crate) fn on_acknowledged(&mut self, numbers: Vec<(TaskId, u64)>) {
        for (id, number) in numbers {
            // The agent repeats acknowledgements, so the task may already be released.
            let Some(task) = self.tasks.get_mut(&id) else { continue };
            while task.updates.front().is_some_and(|update| update.number <= number) {
                task.updates.pop_front();
            }
            if task.is_over() && task.updates.is_empty() {
                self.tasks.remove(&id);
                self.effects.push(Effect::Release(id));
            }
        }
    }
}

pub(crate) fn status(task: &Task, state: TaskState, now: Wall) -> TaskStatus {
    let mut status = TaskStatus::new(task.launch.task.id.clone(), state, Source::Executor, now);
    if let Phase::Running { container, health } = &task.phase {
        status.container = Some(container.clone());
        status.set_image(task.image.as_deref());
        status.healthy = health.as_ref().and_then(crate::health::Health::healthy);
    }
    status
}

pub(crate) fn running(task: &Task, now: Wall) -> TaskStatus {
    TaskStatus { message: task.warning.clone(), ..status(task, TaskState::Running, now) }
}
