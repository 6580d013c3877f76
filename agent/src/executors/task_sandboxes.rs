//! Makes the sandboxes of a custom executor's tasks before it gets them. The built-in executor makes its own.
//!
//! This happens in the stream to the executor, so a slow disk keeps the messages in order and holds up nobody else.

use crate::event::Event;
use agent_core::{ConnectionId, Input};
use agent_executor::sandbox::prepare::make_for_executor;
use proto_types::{
    TaskState, TaskStatus,
    executor_messages::{FromExecutor, NumberedStatus, TaskLaunch, ToExecutor},
    status::{Reason, Source},
    task::DirectorySource,
    time::Wall,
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
        if !failed.is_empty() {
            let input = Input::FromExecutor { connection: self.connection, message: FromExecutor::Updates(failed) };
            let _ = self.events.send(Event::Input(input)).await;
        }
        messages
    }
}

/// Removes the tasks that cannot start from a launch, and returns their updates. A group fails as a whole.
fn make_all(message: &mut ToExecutor, user: Option<&str>) -> Vec<NumberedStatus> {
    let ToExecutor::Launch { tasks, group } = message else { return Vec::new() };
    let members = if *group { tasks.as_slice() } else { &[] };
    let mut failures: Vec<Option<String>> = tasks.iter().map(|launch| make_one(launch, members, user).err()).collect();
    if let Some(first) = failures.iter().flatten().next().filter(|_| *group).cloned() {
        failures.fill(Some(first));
    }
    let mut updates = Vec::new();
    for (launch, failure) in std::mem::take(tasks).into_iter().zip(failures) {
        let Some(why) = failure else {
            tasks.push(launch);
            continue;
        };
        let status = TaskStatus::new(launch.task.id.clone(), TaskState::Failed, Source::Agent, Wall(0));
        // The executor may have reported on the task before it reconnected, so no number is known to be new but the last.
        updates.push(NumberedStatus { number: u64::MAX, status: status.because(Reason::ContainerLaunchFailed, why) });
    }
    updates
}

/// Most tasks never use their sandbox, so only one that would lack a volume or a shared directory fails.
fn make_one(launch: &TaskLaunch, group: &[TaskLaunch], user: Option<&str>) -> Result<(), String> {
    let Err(error) = make_for_executor(launch, group, user) else { return Ok(()) };
    let why = proffer_client::exit::chain(&error);
    warn!(task = %launch.task.id, why, "a custom executor's task has no sandbox");
    let directories = &launch.task.command.directories;
    if directories.iter().all(|directory| matches!(directory.source, DirectorySource::Host(_))) {
        Ok(())
    } else {
        Err(why)
    }
}
