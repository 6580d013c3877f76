//! Validates a task's description, as far as that is possible without looking at the cluster.

use crate::{
    Master,
    offers::{accept::reject, plan::FieldPath},
};
use proto_types::{
    AgentId, FrameworkId, Rejection, RejectionKind, TaskInfo,
    capabilities::Capability,
    container::{Container, Network},
    task::ExecutorInfo,
    unix_id::UnixId,
};

/// Finds mistakes in a task's description that the Rust types do not rule out.
pub(crate) fn validate_task(at: FieldPath<'_>, task: &TaskInfo) -> Result<(), Rejection> {
    let invalid = |field: &str, message: String| Err(reject(RejectionKind::Invalid, format!("{at}.{field}"), message));
    if task.resources.is_empty() {
        return invalid("resources", "must not be empty; request at least some cpus or mem".to_owned());
    }
    if let Some(mistake) = task.resources.mistaken() {
        return invalid("resources", mistake);
    }
    if let Err(mistake) = task.limits() {
        return invalid("limits", mistake.to_string());
    }
    if task.command.shell && task.command.value.trim().is_empty() {
        return invalid("command.value", "must not be blank; specify what to run".to_owned());
    }
    if task.max_completion_time.is_some_and(|time| time.is_zero()) {
        let message =
            "must be at least 1, or the task would be killed immediately; leave it out for no limit".to_owned();
        return invalid("max_completion_time_ms", message);
    }
    let Some(Container::Docker(docker)) = &task.container else { return Ok(()) };
    if docker.port_mappings.is_empty() {
        return Ok(());
    }
    if matches!(docker.network, Network::Host | Network::None) {
        let message = "port mappings need a bridge or named network".to_owned();
        return invalid("container.docker.port_mappings", message);
    }
    let ports = task.resources.ports();
    let is_unrequested = |port: u16| !ports.contains(&proto_types::resources::Ranges::single(u64::from(port)));
    match docker.port_mappings.iter().find(|mapping| is_unrequested(mapping.host_port)) {
        Some(mapping) => {
            let message = format!("host port {} is not among the task's ports {ports}", mapping.host_port);
            invalid("container.docker.port_mappings", message)
        }
        None => Ok(()),
    }
}

impl Master {
    /// Checks that the agent's version understands every feature of the task. An older agent skips a launch that it
    /// cannot read, and never reports on the tasks of that launch.
    pub(crate) fn check_readable(
        &self,
        agent: &AgentId,
        at: FieldPath<'_>,
        task: &TaskInfo,
        own_executor: bool,
    ) -> Result<(), Rejection> {
        let format = self.agents.get(agent).map_or(0, |agent| agent.task_format);
        let Some(what) = task.unreadable(format, own_executor) else { return Ok(()) };
        let message =
            format!("agent {agent} runs an earlier version of Proffer that does not support {what}; upgrade the agent");
        Err(reject(RejectionKind::Invalid, at.to_string(), message))
    }

    /// Rejects a task that should run under its owner's Unix id on an agent of version 0.3. Such an agent takes the id
    /// for a user name, and looks it up in the task's image. The image could then give the task any rights.
    pub(crate) fn check_unix_id(
        &self,
        id: &AgentId,
        at: FieldPath<'_>,
        (framework, task): (&FrameworkId, &TaskInfo),
        executor: Option<&ExecutorInfo>,
    ) -> Result<(), Rejection> {
        let Some(agent) = self.agents.get(id).filter(|agent| !agent.capabilities.contains(Capability::UnixIds)) else {
            return Ok(());
        };
        let named = executor.map_or(&task.command, |executor| &executor.command).user.as_ref();
        let user = named.or_else(|| self.frameworks.get(framework)?.info.user.as_ref());
        if user.and_then(|user| UnixId::parse(user)).is_none() {
            return Ok(());
        }
        let host = &agent.info.hostname;
        let message = format!("agent {host} is too old to run a task under its owner's Unix id; upgrade the agent");
        Err(reject(RejectionKind::Invalid, at.to_string(), message))
    }
}
