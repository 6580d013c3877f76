//! What an agent tells the executor that it starts, in its environment.

use crate::{
    cgroup::PIDS_MAX_DEFAULT,
    docker,
    isolation::{self, Choice, ISOLATION},
    layout::Layout,
    output::retention::Rotation,
};
use executor_core::Identity;
use proto_types::{
    ExecutorId, FrameworkId,
    ids::InvalidId,
    output::{InvalidOutputLimit, KEEP_OUTPUT},
};
use std::path::PathBuf;

/// The environment variable by which an agent tells its executors where the Docker engine listens.
pub const DOCKER_SOCKET: &str = "PROFFER_DOCKER_SOCKET";

/// The environment variable by which an agent tells its executors where credentials of registries are.
pub const DOCKER_CONFIG: &str = "PROFFER_DOCKER_CONFIG";

/// The environment variable by which an agent tells its executors how many processes and threads a task may have.
pub const PIDS_MAX: &str = "PROFFER_TASK_PIDS_MAX";

/// The environment variable that names the agent's directory of seccomp profiles.
pub const SECCOMP_CONFIG_DIR: &str = "PROFFER_SECCOMP_CONFIG_DIR";

#[derive(Debug, Clone)]
pub struct Options {
    pub identity: Identity,
    pub socket: PathBuf,
    pub directory: PathBuf,
    /// What keeps its process tasks apart.
    pub isolation: Choice,
    pub docker: docker::Settings,
    /// The most processes and threads of a task that names no limit; 0: unlimited.
    pub pids_max: u32,
    pub cache: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It was not started by an agent.
    #[error("{0} is not in the environment; only agents can start executors")]
    Missing(&'static str),
    #[error("{name}")]
    Id { name: &'static str, source: InvalidId },
    #[error(transparent)]
    Isolation(#[from] isolation::Error),
    #[error(transparent)]
    KeepOutput(#[from] InvalidOutputLimit),
    #[error("cannot use the directory {}", path.display())]
    Directory {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
}

impl Options {
    pub fn from_environment() -> Result<Self, Error> {
        let text = |name| std::env::var(name).map_err(|_| Error::Missing(name));
        let framework = text("PROFFER_FRAMEWORK_ID")?;
        let executor = text("PROFFER_EXECUTOR_ID")?;
        let wrong = |name| move |source| Error::Id { name, source };
        let identity = Identity {
            framework: FrameworkId::new(framework).map_err(wrong("PROFFER_FRAMEWORK_ID"))?,
            executor: ExecutorId::new(executor).map_err(wrong("PROFFER_EXECUTOR_ID"))?,
            token: text("PROFFER_EXECUTOR_TOKEN")?,
            pid: std::process::id(),
        };
        let directory = PathBuf::from(text("PROFFER_SANDBOX")?);
        let isolation = std::env::var(ISOLATION).ok().map(|choice| choice.parse()).transpose()?.unwrap_or_default();
        let kept = std::env::var(KEEP_OUTPUT).ok().map(|text| Rotation::parse(&text)).transpose();
        Ok(Self {
            identity,
            socket: PathBuf::from(text("PROFFER_AGENT_SOCKET")?),
            isolation,
            pids_max: std::env::var(PIDS_MAX).ok().and_then(|most| most.parse().ok()).unwrap_or(PIDS_MAX_DEFAULT),
            docker: docker::Settings {
                socket: std::env::var_os(DOCKER_SOCKET).map(PathBuf::from),
                credentials: std::env::var_os(DOCKER_CONFIG).map(PathBuf::from),
                seccomp_profiles: std::env::var_os(SECCOMP_CONFIG_DIR).map(PathBuf::from),
                cgroup_parent: std::env::var(isolation::CONTAINER_CGROUP).ok(),
                rotation: kept?.unwrap_or_default(),
            },
            cache: Layout::around(&directory).cache(),
            directory,
        })
    }

    #[must_use]
    pub fn layout(&self) -> Layout {
        Layout::around(&self.directory)
    }
}
