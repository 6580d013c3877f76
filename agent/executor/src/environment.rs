//! The environment of tasks.

use proto_types::{AgentId, FrameworkId, ResourceName, TaskInfo, executor_messages::TaskLaunch, old_forms};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::LazyLock,
    time::Duration,
};

/// What all tasks of an executor have in common.
#[derive(Debug, Clone)]
pub(crate) struct ExecutorContext {
    pub(crate) framework: FrameworkId,
    pub(crate) agent: Option<AgentId>,
    pub(crate) hostname: String,
    /// The most processes and threads of a task that names no limit; 0: unlimited.
    pub(crate) pids_max: u32,
    /// The grace period of a task that names none.
    pub(crate) kill_grace: Duration,
}

/// The environment of a task whose sandbox it knows by this path: what Proffer says, then what its framework says.
pub(crate) fn environment(context: &ExecutorContext, launch: &TaskLaunch, sandbox: &Path) -> BTreeMap<String, String> {
    let task = &launch.task;
    let mut environment = BTreeMap::new();
    let mut set = |name: &str, value: String| drop(environment.insert(name.to_owned(), value));
    set("PROFFER_TASK_ID", task.id.to_string());
    set("PROFFER_TASK_NAME", task.name.clone());
    set("PROFFER_FRAMEWORK_ID", context.framework.to_string());
    set("PROFFER_HOSTNAME", context.hostname.clone());
    set("PROFFER_SANDBOX", sandbox.display().to_string());
    // What was written for Mesos looks for it.
    set("MESOS_SANDBOX", sandbox.display().to_string());
    if let Some(agent) = &context.agent {
        set("PROFFER_AGENT_ID", agent.to_string());
    }
    for (name, variable) in [
        (ResourceName::Cpus, "PROFFER_CPUS"),
        (ResourceName::Mem, "PROFFER_MEM"),
        (ResourceName::Disk, "PROFFER_DISK"),
        (ResourceName::Gpus, "PROFFER_GPUS"),
    ] {
        let amount = task.resources.scalar(&name);
        if amount > proto_types::Scalar::ZERO {
            set(variable, amount.to_string());
        }
    }
    let ports: Vec<String> = task.resources.ports().numbers().map(|port| port.to_string()).collect();
    if !ports.is_empty() {
        set("PORTS", ports.join(","));
        set("PORT", ports[0].clone());
        ports.iter().enumerate().for_each(|(index, port)| set(&format!("PORT{index}"), port.clone()));
    }
    environment.extend(own_variables(task));
    environment
}

/// The variables that a task's framework has set. Programs may read the old forms of its options among them.
pub(crate) fn own_variables(task: &TaskInfo) -> BTreeMap<String, String> {
    let mut variables = task.command.environment.clone();
    old_forms::add_variables(&task.options, &mut variables);
    variables
}

/// What a process of the agent's machine has besides: a way to find programs and a home.
pub(crate) fn with_machine(mut environment: BTreeMap<String, String>, sandbox: &Path) -> BTreeMap<String, String> {
    const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
    for name in ["PATH", "LANG", "TZ"] {
        let own = std::env::var(name).ok().or_else(|| (name == "PATH").then(|| PATH.to_owned()));
        if let Some(value) = own {
            environment.entry(name.to_owned()).or_insert(value);
        }
    }
    static PROGRAM: LazyLock<Option<PathBuf>> = LazyLock::new(program);
    if let Some(program) = &*PROGRAM {
        environment.entry("PROFFER_PROGRAM".to_owned()).or_insert_with(|| program.display().to_string());
    }
    environment.entry("HOME".to_owned()).or_insert_with(|| sandbox.display().to_string());
    environment
}

/// Adds the directory for a task's temporary files, unless the task names one itself.
pub(crate) fn with_tmpdir(mut environment: BTreeMap<String, String>, path: Option<String>) -> BTreeMap<String, String> {
    if let Some(path) = path {
        environment.entry("TMPDIR".to_owned()).or_insert(path);
    }
    environment
}

/// The program by which a task can call the cluster's own commands. Linux marks a path whose program was replaced while it
/// runs: after an upgrade it is the new one in the same place.
#[must_use]
pub fn program() -> Option<PathBuf> {
    let own = std::env::current_exe().ok()?;
    let replaced = own.to_str().and_then(|path| path.strip_suffix(" (deleted)")).map(PathBuf::from);
    Some(replaced.unwrap_or(own))
}
