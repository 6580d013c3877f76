//! Makes the sandboxes of a custom executor's tasks before it gets them. The built-in executor makes its own.
//!
//! This happens in the stream to the executor, so a slow disk keeps the messages in order and holds up nobody else.

use crate::event::Event;
use agent_core::{ConnectionId, Input};
use agent_executor::sandbox::prepare::{SandboxFailure, make_for_executor};
use proto_types::{
    TaskId,
    executor_messages::{TaskLaunch, ToExecutor},
    task::DirectorySource,
};
use tokio::sync::{mpsc, oneshot};
use tracing::warn;

pub(super) struct TaskSandboxes {
    connection: ConnectionId,
    events: mpsc::Sender<Event>,
    is_built_in: bool,
}

impl TaskSandboxes {
    pub(super) const fn new(connection: ConnectionId, events: mpsc::Sender<Event>) -> Self {
        Self { connection, events, is_built_in: false }
    }

    /// Returns the messages without the tasks that have failed.
    pub(super) async fn make(&mut self, mut messages: Vec<ToExecutor>) -> Vec<ToExecutor> {
        if self.is_built_in || !messages.iter().any(|message| matches!(message, ToExecutor::Launch { .. })) {
            return messages;
        }
        let (answer, answered) = oneshot::channel();
        let _ = self.events.send(Event::FindExecutor(self.connection, answer)).await;
        // The connection is ending. The executor gets its tasks again with its next one.
        let Ok(Some((executor, user))) = answered.await else { return Vec::new() };
        self.is_built_in = executor.is_built_in();
        if self.is_built_in {
            return messages;
        }
        let making = tokio::task::spawn_blocking(move || {
            let failed: Vec<_> = messages.iter_mut().flat_map(|message| make_all(message, user.as_deref())).collect();
            messages.retain(|message| !matches!(message, ToExecutor::Launch { tasks, .. } if tasks.is_empty()));
            (messages, failed)
        });
        let (messages, failed) = making.await.unwrap_or_default();
        for (tasks, SandboxFailure { message, is_machine_fault }) in failed {
            let input = Input::SandboxesFailed { connection: self.connection, tasks, message, is_machine_fault };
            let _ = self.events.send(Event::Input(input)).await;
        }
        messages
    }
}

/// Takes the tasks that cannot start out of a launch. A group fails as a whole.
fn make_all(message: &mut ToExecutor, user: Option<&str>) -> Vec<(Vec<TaskId>, SandboxFailure)> {
    let ToExecutor::Launch { tasks, group } = message else { return Vec::new() };
    if *group {
        let failure = tasks.iter().find_map(|launch| make_one(launch, tasks, user).err());
        let of_all = |failure| (tasks.drain(..).map(|launch| launch.task.id.clone()).collect(), failure);
        return Vec::from_iter(failure.map(of_all));
    }
    let mut failed = Vec::new();
    tasks.retain(|launch| {
        make_one(launch, &[], user).map_err(|failure| failed.push((vec![launch.task.id.clone()], failure))).is_ok()
    });
    failed
}

/// Most tasks never use their sandbox, so only one that would lack a volume or a shared directory fails.
fn make_one(launch: &TaskLaunch, group: &[TaskLaunch], user: Option<&str>) -> Result<(), SandboxFailure> {
    let Err(failure) = make_for_executor(launch, group, user) else { return Ok(()) };
    warn!(task = %launch.task.id, why = failure.message, "a custom executor's task has no sandbox");
    let directories = &launch.task.command.directories;
    if directories.iter().all(|directory| matches!(directory.source, DirectorySource::Host(_))) {
        Ok(())
    } else {
        Err(failure)
    }
}
