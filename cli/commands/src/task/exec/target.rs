//! Finds the running task that a name means.

use crate::lookup::{Object, Scope, look_up, missing_task, search_tasks, state_name};
use anyhow::{Result, bail};
use proffer_framework::operator::{Operator, v1};

/// The running task of this name, or the first one of the app, pod or job of this name.
///
/// # Errors
/// There is none, or it does not run.
pub(crate) async fn running_task(operator: &mut Operator, name: &str) -> Result<v1::TaskRecord> {
    if let Some(tasks) = search_tasks(operator, name, Scope::RunningTasks).await? {
        return Ok(tasks.first(name).clone());
    }
    let Some(Object::Tasks(tasks)) = Box::pin(look_up(operator, name, Scope::Tasks)).await? else {
        return Err(missing_task(operator, name).await);
    };
    let task = tasks.current()[0];
    bail!("task {} is not running: it is {}", task.id, state_name(task.latest.as_ref()))
}
