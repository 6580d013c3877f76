//! The environment of a prolog or an epilog. Nothing in it comes from the task's own environment.

use crate::host::users;
use executor_core::{Script, ScriptError};
use proto_types::executor_messages::TaskLaunch;

pub(super) type Variables = Vec<(&'static str, String)>;

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The most characters of a text. A longer one, or one with a NUL, could keep the script from starting.
const CHARACTERS_MAX: usize = 200;

/// The variables for a task on the agent of this name. It looks up the task's user, which may block.
pub(super) fn of(script: Script, launch: &TaskLaunch, host: &str) -> Result<Variables, ScriptError> {
    let task = &launch.task;
    let user = user(launch)?;
    let job = task.job_id().map(|job| job.to_string());
    let details = task.options.job_details.as_deref().cloned().unwrap_or_default();
    let number = |number: Option<u64>| number.map(|number| number.to_string());
    let name = |name: Option<String>| name.filter(|name| is_plain(name));
    let gpus: Vec<String> = launch.gpus.iter().map(ToString::to_string).collect();
    let context = if script == Script::Prolog { "prolog_slurmd" } else { "epilog_slurmd" };
    let id = number(details.number).or_else(|| job.clone());
    let index = number(details.index);
    let all = [
        ("PATH", Some(PATH.to_owned())),
        ("SLURM_SCRIPT_CONTEXT", Some(context.to_owned())),
        ("SLURMD_NODENAME", Some(host.to_owned())),
        ("SLURM_JOB_ID", id.clone()),
        ("SLURM_JOBID", id),
        ("SLURM_ARRAY_JOB_ID", job.filter(|_| index.is_some())),
        ("SLURM_ARRAY_TASK_ID", index),
        ("SLURM_JOB_NAME", Some(one_line(&task.name))),
        ("SLURM_JOB_USER", Some(user.variables.get("USER").cloned().unwrap_or_else(|| user.user.to_string()))),
        ("SLURM_JOB_UID", Some(user.user.to_string())),
        ("SLURM_JOB_GID", Some(user.group.to_string())),
        ("SLURM_JOB_PARTITION", name(details.partition)),
        ("SLURM_JOB_ACCOUNT", name(details.account)),
        ("SLURM_JOB_QOS", name(details.qos)),
        ("SLURM_JOB_GPUS", (!gpus.is_empty()).then(|| gpus.join(","))),
        ("PROFFER_TASK_ID", Some(task.id.to_string())),
    ];
    Ok(all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect())
}

/// The task's user as this machine knows it. A script would fail for an invented user, and take the node out of service.
fn user(launch: &TaskLaunch) -> Result<users::Account, ScriptError> {
    let own = || {
        let user = nix::unistd::geteuid();
        let group = nix::unistd::getegid();
        users::Account { user, group, groups: Vec::new(), variables: users::variables(None), home: None }
    };
    let Some(name) = launch.task.command.user.as_ref().or(launch.user.as_ref()) else { return Ok(own()) };
    let found = match users::find_other(name) {
        // The user of a container may only exist in its image.
        Err(_) if launch.task.container.is_some() => users::find_other("nobody"),
        found => found,
    };
    found.map(|other| other.unwrap_or_else(own)).map_err(|error| ScriptError::UnknownUser(error.to_string()))
}

/// Whether a script may use this name in a path or as an argument. Without a policy, jobs choose such names freely.
fn is_plain(name: &str) -> bool {
    name.len() <= CHARACTERS_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.,-".contains(&byte))
}

pub(super) fn one_line(text: &str) -> String {
    text.chars().take(CHARACTERS_MAX).map(|one| if one.is_control() { ' ' } else { one }).collect()
}
