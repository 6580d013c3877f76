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
    /// Whether the engine pulls the image even if it already has it.
    pub force_pull: bool,
    /// The network.
    pub network: Network,
    /// The container's ports that are published on the agent. They only apply to bridge and named networks.
    pub port_mappings: Vec<PortMapping>,
    /// Whether the container runs in Docker's privileged mode.
    pub privileged: bool,
    /// The entrypoint that replaces the image's own.
    pub entrypoint: Option<Vec<String>>,
    /// The directories, files and volumes that are mounted in the container.
    pub volumes: Vec<Mount>,
    /// Labels on the container, besides Proffer's own.
    pub labels: Labels,
    /// The container's hostname.
    pub hostname: Option<String>,
    /// Further options of the engine.
    pub options: Vec<EngineOption>,
    /// The credentials for image registries, in the form of Docker's `config.json`. Without them, the agent uses those
    /// in the sandbox, or else its own.
    pub credentials: Option<String>,
    /// The mount sources that must already exist. Any other missing absolute path is created as a directory.
    pub required_sources: Vec<String>,
}

/// The prefix with which a container joins the network or IPC namespace of another task, as in `task:ID`. It replaces
/// Docker's `container:NAME`. The other task must be a container of the same framework on the same agent.
pub const OF_TASK: &str = "task:";

/// A network of a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Network {
    /// The container uses the network of the agent's machine.
    #[default]
    Host,
    /// The engine's bridge.
    Bridge,
    /// The container has no network.
    None,
    /// A network of the engine with this name.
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

/// A mount of the agent's directory or file, or of the engine's volume, into a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// The source of the mount. An absolute path is on the agent, and a relative path is in the sandbox. A name without
    /// a slash is a volume of the engine.
    pub source: String,
    /// An absolute path in the container.
    pub container_path: String,
    /// Whether the task may only read.
    pub read_only: bool,
}
