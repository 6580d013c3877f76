//! Finds the files of custom executors' tasks. A file that is not in the task's sandbox is looked up in the executor's.

use super::files::FOLLOW_INTERVAL;
use crate::{completed_tasks::CompletedTasks, executors::PREVIOUS, read_model::Model};
use agent_executor::layout::Layout;
use proto_types::{
    ExecutorId, TaskKey, TaskState, TaskStatus,
    files::{FileAction, FileRequest},
    status::Source,
};
use std::{
    fs,
    path::PathBuf,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The times of files lag behind the clock by less than this.
const FILE_CLOCK_STEP: Duration = Duration::from_millis(20);

/// The sandbox from which a request is served.
pub(crate) async fn root(
    layout: &Layout,
    model: &Model,
    completed_tasks: &CompletedTasks,
    request: &FileRequest,
) -> PathBuf {
    let key = &request.key;
    let own = layout.sandbox(&key.framework, &key.task);
    let is_staging = || {
        let data = model.read();
        data.tasks.get(key).is_some_and(|task| !task.executor.is_built_in() && task.latest.state == TaskState::Staging)
    };
    // Until the task starts, neither sandbox may be there yet.
    while request.action == FileAction::Follow && is_staging() {
        tokio::time::sleep(FOLLOW_INTERVAL).await;
    }
    let Some((executor, latest)) =
        executor_of(model, completed_tasks, key).filter(|(executor, _)| !executor.is_built_in())
    else {
        return own;
    };
    let is_used = fs::read_dir(&own).is_ok_and(|mut entries| entries.next().is_some());
    if is_used && fs::symlink_metadata(own.join(&request.path)).is_ok() {
        return own;
    }
    // An executor's next start gets a new sandbox, which says nothing about this task.
    let is_of_task = |sandbox: &PathBuf| {
        let Ok(found) = fs::symlink_metadata(sandbox) else { return false };
        found.is_dir() && was_there(found.created().unwrap_or(UNIX_EPOCH), &latest)
    };
    let sandboxes =
        [layout.executor_sandbox(&key.framework, &executor), layout.run(&key.framework, &executor).join(PREVIOUS)];
    sandboxes.into_iter().find(is_of_task).unwrap_or(own)
}

/// Whether an ended task had a custom executor whose sandbox is still here.
pub(crate) fn are_kept(layout: &Layout, completed_tasks: &CompletedTasks, key: &TaskKey) -> bool {
    completed_tasks.end_of(key).is_some_and(|(executor, _)| {
        !executor.is_built_in() && layout.executor_sandbox(&key.framework, &executor).exists()
    })
}

/// Whether a sandbox that was made at this time was there before the task ended.
fn was_there(made: SystemTime, latest: &TaskStatus) -> bool {
    let ended = UNIX_EPOCH + Duration::from_millis(latest.timestamp.0);
    // If the agent has reported the executor's end, the next start can follow within one step of the files' clock.
    let margin = if latest.source == Source::Agent { FILE_CLOCK_STEP } else { Duration::ZERO };
    !latest.state.is_terminal() || made + margin <= ended
}

fn executor_of(model: &Model, completed_tasks: &CompletedTasks, key: &TaskKey) -> Option<(ExecutorId, TaskStatus)> {
    let held = model.read().tasks.get(key).map(|task| (task.executor.clone(), task.latest.clone()));
    held.or_else(|| completed_tasks.end_of(key))
}
