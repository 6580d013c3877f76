//! Finds the running task that a name means.

use crate::subject::{search_task, state_name};
use anyhow::{Result, bail};
use proffer_framework::operator::{Operator, TaskFilter, v1};
use proto_types::task::{JOB_LABEL, PATH_LABEL};

/// The task of this name, or else the first running task of the app or job of this name.
///
/// # Errors
/// There is none, or it does not run.
pub(crate) async fn running_task(operator: &mut Operator, name: &str) -> Result<v1::TaskRecord> {
    let is_path = name.starts_with('/') || name.matches('/').count() > 1;
    let named = match if is_path { Ok(None) } else { search_task(operator, name).await } {
        Ok(Some(task)) if is_running(&task) => return Ok(task),
        other => other,
    };
    let mut tasks = match operator.tasks(&TaskFilter { active_only: true, ..TaskFilter::default() }).await {
        Ok(tasks) => tasks,
        Err(error) => return Err(named.err().unwrap_or_else(|| error.into())),
    };
    tasks.retain(|task| is_running(task) && belongs_to(task, name));
    let count = tasks.len();
    if let Some(task) = tasks.into_iter().min_by(|one, other| one.id.cmp(&other.id)) {
        if count > 1 {
            eprintln!("proffer: {name} has {count} running tasks; using {}", task.id);
        }
        return Ok(task);
    }
    match named? {
        Some(task) => bail!("task {} is not running: it is {}", task.id, state_name(task.latest.as_ref())),
        None => bail!("there is no running task, app or job {name}"),
    }
}

fn is_running(task: &v1::TaskRecord) -> bool {
    let state = task.latest.as_ref().map(v1::TaskStatus::state);
    matches!(state, Some(v1::TaskState::TaskRunning | v1::TaskState::TaskKilling))
}

/// An app may be named without its first slash.
fn belongs_to(task: &v1::TaskRecord, name: &str) -> bool {
    let label = |label: &str| task.info.as_ref()?.labels.get(label).map(String::as_str);
    label(JOB_LABEL) == Some(name)
        || label(PATH_LABEL).is_some_and(|path| path.trim_matches('/') == name.trim_matches('/'))
}
