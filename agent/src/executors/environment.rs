//! The variables through which built-in executors get the agent's settings.

use crate::{Options, resources::detect};
use agent_executor::{
    DOCKER_CONFIG, DOCKER_SOCKET, PIDS_MAX, SECCOMP_CONFIG_DIR,
    cgroup::Hierarchy,
    isolation::{self, Isolation},
};
use proto_types::output::KEEP_OUTPUT;

pub(crate) fn executor_environment(options: &Options, isolation: &Isolation) -> Vec<(String, String)> {
    let credentials = options.docker_config.clone().or_else(detect::docker_config);
    // Executors run in directories of their own.
    let credentials = credentials.map(|path| std::path::absolute(&path).unwrap_or(path));
    let engine = std::path::absolute(&options.docker_socket).unwrap_or_else(|_| options.docker_socket.clone());
    let profiles = options.seccomp_config_dir.clone().map(|path| std::path::absolute(&path).unwrap_or(path));
    let variables = [
        (SECCOMP_CONFIG_DIR, profiles.map(|path| path.display().to_string())),
        (DOCKER_SOCKET, Some(engine.display().to_string())),
        (DOCKER_CONFIG, credentials.map(|path| path.display().to_string())),
        (isolation::ISOLATION, Some(isolation.choice().to_string())),
        (isolation::CONTAINER_CGROUP, isolation.hierarchy().and_then(Hierarchy::container_parent)),
        (PIDS_MAX, Some(options.task_pids_max.to_string())),
        (KEEP_OUTPUT, Some(options.keep_output.to_string())),
    ];
    variables.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}
