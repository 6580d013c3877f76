//! Rejects commands that the kernel would refuse with "Argument list too long".
//!
//! This applies only to new requests. Agents still read such tasks from earlier masters and from their journals.

use crate::{
    convert::{
        Invalid,
        field_path::FieldPath,
        task::{asked_executor, asked_task},
    },
    v1,
};
use proto_types::{
    TaskInfo,
    container::Container,
    health::Probe,
    ipc::PRIVATE_IPC,
    task::{ARGUMENT_BYTES_MAX, Command, ExecutorInfo},
};
use std::{collections::BTreeMap, sync::Arc};

/// Reads a task of an Accept. A custom executor may use the command in any way, so its tasks have no such limit.
pub(super) fn task(wire: v1::TaskInfo, own_executor: bool, at: &FieldPath<'_>) -> Result<Arc<TaskInfo>, Invalid> {
    let task = asked_task(wire, own_executor, at)?;
    if own_executor {
        return Ok(task);
    }
    check("PROFFER_TASK_NAME=".len() + task.name.len(), &at.field("name"))?;
    check_command(&task.command, &at.field("command"))?;
    if let Some(ipc) = &task.options.private_ipc {
        check(format!("{PRIVATE_IPC}={ipc}").len(), &at.field("private_ipc"))?;
    }
    if let Some(Container::Docker(docker)) = &task.container {
        let entrypoint = docker.entrypoint.as_deref().unwrap_or_default();
        check_arguments(entrypoint, &at.field("container").field("docker").field("entrypoint"))?;
    }
    if let Some(Probe::Command { command, environment, .. }) = task.health_check.as_ref().map(|check| &check.probe) {
        let at = at.field("health_check");
        check_arguments(command, &at.field("command"))?;
        check_environment(environment, &at.field("command").field("environment"))?;
    }
    Ok(task)
}

/// Reads a custom executor of an Accept.
pub(super) fn executor(wire: v1::ExecutorInfo, at: &FieldPath<'_>) -> Result<ExecutorInfo, Invalid> {
    let executor = asked_executor(wire, at)?;
    check_command(&executor.command, &at.field("command"))?;
    Ok(executor)
}

fn check_command(command: &Command, at: &FieldPath<'_>) -> Result<(), Invalid> {
    check(command.value.len(), &at.field("value"))?;
    check_arguments(&command.arguments, &at.field("arguments"))?;
    check_environment(&command.environment, &at.field("environment"))
}

fn check_arguments(arguments: &[String], at: &FieldPath<'_>) -> Result<(), Invalid> {
    arguments.iter().enumerate().try_for_each(|(index, argument)| check(argument.len(), &at.index(index)))
}

fn check_environment(environment: &BTreeMap<String, String>, at: &FieldPath<'_>) -> Result<(), Invalid> {
    environment.iter().try_for_each(|(name, value)| check(name.len() + "=".len() + value.len(), &at.key(name)))
}

fn check(bytes: usize, at: &FieldPath<'_>) -> Result<(), Invalid> {
    if bytes <= ARGUMENT_BYTES_MAX {
        return Ok(());
    }
    Err(at.invalid(format_args!(
        "has {bytes} bytes, but Linux allows at most {ARGUMENT_BYTES_MAX} for one argument or one NAME=value; \
         put the text into a file"
    )))
}
