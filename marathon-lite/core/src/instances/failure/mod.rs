//! Decides whether the end of a task is a failure, and whether it delays the next launch.

pub(crate) mod agents;
pub(crate) mod restarts;
pub(crate) mod streak;

use super::{Condition, Instance, TaskFailure};
use crate::app::Timestamp;
use proto_types::{TaskState, TaskStatus, status::Reason};

/// Whether an app shows this as its last failure.
pub(super) const fn is_failure(state: TaskState) -> bool {
    match state {
        TaskState::Failed
        | TaskState::Error
        | TaskState::Dropped
        | TaskState::Gone
        | TaskState::GoneByOperator
        | TaskState::Unreachable
        | TaskState::Unknown => true,
        TaskState::Staging
        | TaskState::Starting
        | TaskState::Running
        | TaskState::Killing
        | TaskState::Finished
        | TaskState::Killed => false,
    }
}

/// Whether the app's next launch waits longer after this end: after failures, and after a service that ended as if it
/// had nothing more to do, which would be started over and over.
pub(super) const fn delays_launch(state: TaskState, run_once: bool) -> bool {
    match state {
        TaskState::Failed | TaskState::Error | TaskState::Dropped | TaskState::Gone => true,
        TaskState::Finished => !run_once,
        TaskState::Staging
        | TaskState::Starting
        | TaskState::Running
        | TaskState::Killing
        | TaskState::Killed
        | TaskState::Unreachable
        | TaskState::GoneByOperator
        | TaskState::Unknown => false,
    }
}

/// Whether the task has ended with its agent. That says nothing about the app.
pub(super) const fn is_lost_with_agent(status: &TaskStatus) -> bool {
    matches!(status.reason, Some(Reason::AgentRestarted | Reason::AgentDisconnected))
}

/// Whether its executor killed an instance because a health check failed too often.
pub(super) fn is_killed_for_health(instance: &Instance, state: TaskState, status: &TaskStatus) -> bool {
    let is_failing = status.healthy == Some(false) || instance.containers.iter().any(|one| one.healthy == Some(false));
    state == TaskState::Killed && is_failing
}

/// The failure that put an instance into this state, of which a report told the last. It is told of the container that
/// failed, not of those that were killed with it.
pub(super) fn failure(instance: &Instance, state: TaskState, status: &TaskStatus, now: Timestamp) -> TaskFailure {
    let failed = instance.containers.iter().find(|container| container.condition == Condition::Task(state));
    let (task, message) = match failed.filter(|_| status.state != state) {
        Some(container) => (container.task.clone(), container.message.clone()),
        None => (status.task.clone(), message(status)),
    };
    TaskFailure {
        task,
        state,
        message,
        host: instance.host.clone(),
        agent: Some(instance.agent.clone()),
        timestamp: now,
        version: instance.version,
    }
}

/// The end of an instance that is restarted. A reboot says nothing about the app, so it counts as a lost agent.
pub(super) fn failure_for_restart(
    instance: &Instance,
    state: TaskState,
    status: &TaskStatus,
    now: Timestamp,
) -> TaskFailure {
    let end = failure(instance, state, status, now);
    if status.reason == Some(Reason::AgentRestarted) { TaskFailure { state: TaskState::Gone, ..end } } else { end }
}

/// Why a task is in its state: what was said, or else what is known of its end.
pub(super) fn message(status: &TaskStatus) -> String {
    if !status.message.is_empty() {
        return status.message.clone();
    }
    match (status.exit_code, status.signal, status.reason) {
        (Some(code), _, _) => format!("Command exited with status {code}"),
        (None, Some(signal), _) => format!("Command terminated with signal {signal}"),
        (None, None, Some(reason)) => format!("{reason:?}"),
        (None, None, None) => String::new(),
    }
}
