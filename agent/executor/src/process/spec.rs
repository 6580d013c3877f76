//! Builds the launcher's description of a process from a task.

use super::{Error, ipc::NamespacePaths, launcher::Lacks, login, mounts};
use crate::{
    environment::{ExecutorContext, environment, with_machine, with_tmpdir},
    host::{
        account_files, gpus, oom_score, recent_users,
        rlimits::{self, Limit},
        unix_ids,
        users::{self, Account},
    },
    layout::Layout,
};
use proffer_proto::{
    storage::v1::{ProcessRlimit, ProcessSpec, ProcessUser},
    v1,
};
use proto_types::{JobStart, ResourceName, Scalar, executor_messages::TaskLaunch, task::Rlimit, unix_id::UnixId};
use std::path::Path;

/// The namespaces that a task enters. The executor keeps them open while it runs.
#[derive(Debug)]
pub(crate) struct TaskNamespaces {
    /// The path of its user's mount namespace.
    pub(crate) of_user: Option<String>,
    pub(crate) ipc: Option<NamespacePaths>,
    /// Its own directory in that user's `/tmp`.
    pub(crate) tmpdir: Option<String>,
}

/// What the launcher needs to know, or why the task cannot be started.
pub(crate) async fn spec(
    context: &ExecutorContext,
    launch: &TaskLaunch,
    namespaces: TaskNamespaces,
    lacks: Lacks,
) -> Result<ProcessSpec, Error> {
    let task = &launch.task;
    let sandbox = launch.sandbox.as_path();
    let command = &task.command;
    if command.value.is_empty() {
        return Err(Error::NoCommand);
    }
    let (program, arguments) = if command.shell {
        let line = ["sh", "-c", &command.value].map(str::to_owned);
        ("/bin/sh".to_owned(), line.into())
    } else {
        let arguments = [&command.value].into_iter().chain(&command.arguments).cloned().collect();
        (command.value.clone(), arguments)
    };
    let name = command.user.as_ref().or(launch.user.as_ref());
    name.map_or(Ok(()), |name| unix_ids::admit(&Layout::around(sandbox), name, task.options.owner.as_deref()))?;
    let mut user = match name {
        Some(name) => recent_users::look_up_other(name.clone()).await?,
        None => None,
    };
    // The supervisor of a job sets its home itself, and a look at a shared home takes time.
    let needs_home = task.options.job_start != Some(JobStart::Supervisor);
    let umask = match (task.options.login, name, &mut user) {
        (Some(login), Some(name), Some(account)) => login::apply(login, (name, needs_home), account).await?,
        _ => None,
    };
    let user =
        if launch.gpus.is_empty() { user } else { user.map(|user| gpus::with_groups(user, &Layout::around(sandbox))) };
    let mut variables = environment(context, launch, sandbox);
    for (name, value) in users::variables(user.as_ref()) {
        variables.entry(name).or_insert(value);
    }
    if !needs_home {
        let home = listed_home(user.as_ref(), &namespaces).unwrap_or(sandbox);
        variables.insert("PROFFER_USER_HOME".to_owned(), home.display().to_string());
    }
    let variables = with_tmpdir(with_machine(variables, sandbox), namespaces.tmpdir);
    // A fork writes this name into files that all jobs share, so a task must not choose it.
    let job_start = task.options.job_start.filter(|_| variables.get("PROFFER_HOSTNAME") == Some(&context.hostname));
    let is_confined = || user.is_some() && Layout::around(sandbox).is_secured();
    let mut spec = ProcessSpec {
        task_id: task.id.to_string(),
        program,
        arguments,
        environment: variables,
        directory: directory(sandbox, command.working_directory.as_deref()),
        sandbox: sandbox.display().to_string(),
        user: user.as_ref().map(to_process_user),
        rlimits: command
            .rlimits
            .iter()
            .map(|limit| to_process_rlimit(limit, is_confined()))
            .collect::<Result<_, _>>()?,
        cpus_milli: task.resources.scalar(&ResourceName::Cpus).milli(),
        cores: task.assigned_cores(),
        devices: gpus::restriction(&gpus::read(&Layout::around(sandbox)), &launch.gpus),
        measured: task.reports_usage(),
        pids_max: Some(command.pids_max.unwrap_or(context.pids_max)),
        memory_bytes: task.memory_limit().map_or(0, Scalar::milli).saturating_mul(1024 * 1024 / 8) / 125,
        cpu_limit_milli: task.cpu_limit().map_or(0, Scalar::milli),
        job_start: v1::JobStart::from(job_start).into(),
        oom_score: oom_score::of(task).unwrap_or(0),
        mount_namespace: namespaces.of_user.unwrap_or_default(),
        no_new_privileges: name.is_some_and(|name| UnixId::parse(name).is_some()),
        umask,
    };
    if lacks.umask {
        set_umask_by_shell(&mut spec);
    }
    mounts::wrap(&mut spec, launch, namespaces.ipc)?;
    Ok(spec)
}

/// The home that a task would find in its user's account. A job needs it in a fork, which must not look up users.
fn listed_home<'a>(user: Option<&'a Account>, namespaces: &TaskNamespaces) -> Option<&'a Path> {
    // An owner's id only has an account inside its namespace.
    users::home(user).or_else(|| namespaces.of_user.as_ref().map(|_| Path::new(account_files::HOME)))
}

fn set_umask_by_shell(spec: &mut ProcessSpec) {
    let Some(umask) = spec.umask.filter(|umask| *umask != 0o022) else { return };
    let shell = ["sh".to_owned(), "-c".to_owned(), format!("umask {umask:03o}; exec \"$0\" \"$@\"")];
    let program = std::mem::replace(&mut spec.program, "/bin/sh".to_owned());
    spec.arguments = shell.into_iter().chain([program]).chain(spec.arguments.drain(..).skip(1)).collect();
    spec.job_start = v1::JobStart::Unspecified.into();
}

pub(crate) fn directory(sandbox: &Path, relative: Option<&str>) -> String {
    relative.map_or_else(|| sandbox.to_owned(), |relative| sandbox.join(relative)).display().to_string()
}

pub(crate) fn to_process_user(account: &Account) -> ProcessUser {
    let groups = account.groups.iter().map(|group| group.as_raw()).collect();
    ProcessUser { uid: account.user.as_raw(), gid: account.group.as_raw(), groups }
}

fn to_process_rlimit(limit: &Rlimit, is_confined: bool) -> Result<ProcessRlimit, Error> {
    let limit = rlimits::resolve(limit)?;
    let Limit { resource, soft, hard } = if is_confined { limit.capped() } else { limit };
    Ok(ProcessRlimit { resource: resource as u32, soft, hard })
}
