//! Starts exec sessions in process tasks.

use super::{Error, ExecSession, client::supervised, request::Request};
use crate::{
    environment::{own_variables, with_machine},
    host::{
        gpus,
        users::{self, Account},
    },
    layout::Layout,
    process::{
        launcher::{Recorded, read_records},
        spec::{directory, to_process_user},
    },
};
use proffer_proto::v1::{ExecStart, exec_start::Action};
use proto_types::{ExecutorId, TaskInfo, TaskKey, unix_id::UnixId};
use std::{os::unix::fs::MetadataExt, path::Path, sync::Arc};

/// Begins an exec session to a process task of this executor. With `only_user`, the task must run as that user.
pub async fn start_in_process(
    layout: &Layout,
    (key, executor, task): (&TaskKey, &ExecutorId, Arc<TaskInfo>),
    start: ExecStart,
    only_user: Option<String>,
) -> Result<ExecSession, Error> {
    let size = match &start.action {
        Some(Action::Command(command)) => command.terminal,
        _ => None,
    };
    let run = layout.run(&key.framework, executor);
    let sandbox = layout.sandbox(&key.framework, &key.task);
    let planned = tokio::task::spawn_blocking(move || request(&run, &sandbox, &task, only_user.as_deref())).await;
    let request = planned??;
    supervised(&Request { start: Some(start), ..request }, size).await
}

fn request(run: &Path, sandbox: &Path, task: &TaskInfo, only_user: Option<&str>) -> Result<Request, Error> {
    let started = match read_records(run).tasks.remove(task.id.as_str()) {
        Some(Recorded::Started(started)) => started,
        Some(Recorded::Exited(_) | Recorded::Failed(_)) => return Err(Error::NotRunning),
        None => return Err(Error::UnknownProcess),
    };
    // The process itself is not asked for its user, because it may be a setuid program at this moment.
    let user = match &task.command.user {
        Some(name) if *name == users::own().to_string() => None,
        Some(name) => users::find_other(name)?,
        None => owner_of(sandbox)?,
    };
    if let Some(only) = only_user
        && users::find_other(only)?.map(|only| only.user) != user.as_ref().map(|user| user.user)
    {
        return Err(Error::OtherUser(only.to_owned()));
    }
    let has_gpus = task.resources.gpus() != Ok(0);
    let user = user.map(|user| if has_gpus { gpus::with_groups(user, &Layout::around(sandbox)) } else { user });
    Ok(Request {
        pid: started.pid,
        start_ticks: started.start_ticks,
        user: user.as_ref().map(to_process_user),
        directory: directory(sandbox, task.command.working_directory.as_deref()),
        environment: users::variables(user.as_ref())
            .into_iter()
            .chain(with_machine(own_variables(task), sandbox))
            .collect(),
        ..Request::default()
    })
}

/// The user of a task that runs as its framework's user. None: that of this process.
fn owner_of(sandbox: &Path) -> Result<Option<Account>, Error> {
    let number = sandbox.metadata().map_err(Error::Sandbox)?.uid();
    if number == users::own() {
        return Ok(None);
    }
    Ok(match users::find_other(&number.to_string()) {
        // An owner's id has no account. The session gets its name from the task's variables.
        Err(users::Error::Unknown(_) | users::Error::Lookup { .. }) if number > u16::MAX.into() => {
            users::find_other(&UnixId::new("owner", number).to_string())?
        }
        found => found?,
    })
}
