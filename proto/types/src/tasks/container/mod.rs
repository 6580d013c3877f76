//! The container of a task: its image, network, ports and mounts.

mod engine_option;

use crate::Labels;

pub use engine_option::{Device, EngineOption, Setting, is_profile_name};

/// The container in which a task runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Container {
    /// A Docker container.
    Docker(Docker),
}

/// A Docker container.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Docker {
    /// The image, with its tag.
    pub image: String,
    /// Whether the Docker engine pulls the image even if the image is already on the machine.
    pub force_pull: bool,
    /// The network.
    pub network: Network,
    /// The container's ports that are published on the agent. The mappings only apply to bridge and named networks.
    pub port_mappings: Vec<PortMapping>,
    /// Whether the container runs in Docker's privileged mode.
    pub privileged: bool,
    /// The entrypoint that replaces the image's entrypoint.
    pub entrypoint: Option<Vec<String>>,
    /// The directories, files and volumes that are mounted in the container.
    pub volumes: Vec<Mount>,
    /// The labels that the container gets in addition to the labels that Proffer sets.
    pub labels: Labels,
    /// The container's hostname.
    pub hostname: Option<String>,
    /// Further options of `docker run`.
    pub options: Vec<EngineOption>,
    /// The credentials for image registries, in the form of Docker's `config.json`. If this is `None`, the agent uses
    /// the credentials in the sandbox. If the sandbox has none either, the agent uses its own credentials.
    pub credentials: Option<String>,
    /// The sources of `volumes` that must already exist on the agent. If a source with an absolute path is missing and
    /// is not listed here, the agent creates it as a directory.
    pub required_sources: Vec<String>,
}

/// The prefix in `task:ID`. A container can name `task:ID` as its network or as its `ipc` option. It then shares that
/// namespace with the task `ID`.
///
/// This replaces Docker's `container:NAME`. The task `ID` must be a container of the same framework on the same agent.
pub const OF_TASK: &str = "task:";

/// A network of a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Network {
    /// The container uses the network of the agent's machine.
    #[default]
    Host,
    /// The container uses Docker's default bridge network.
    Bridge,
    /// The container has no network.
    None,
    /// The container uses the Docker network with this name.
    Named(String),
}

/// A container's port that is published on the agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortMapping {
    /// The port on the agent. It must be among the task's port resources.
    pub host_port: u16,
    /// The port in the container.
    pub container_port: u16,
    /// The transport protocol.
    pub protocol: Protocol,
}

/// A transport protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
}

/// A mount into a container. The source is a directory or file on the agent, or a Docker volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// The source of the mount. It is an absolute path on the agent (`/srv/data`), a relative path in the sandbox
    /// (`./data`), or the name of a Docker volume, which has no slash (`data`).
    pub source: String,
    /// An absolute path in the container.
    pub container_path: String,
    /// Whether the mount is read-only.
    pub read_only: bool,
}
