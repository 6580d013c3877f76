//! An app's `container`, with its networks, ports and volumes.

pub(crate) mod linux_info;
pub(crate) mod network;
pub(crate) mod port;
pub(crate) mod volume;

use super::{HostVolume, LinuxInfo, PortMapping, ReadMode, Volume};
use proto_types::container::EngineOption;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Container {
    /// `type`.
    pub engine: Engine,
    /// The image; none: a process of the agent.
    pub docker: Option<Docker>,
    pub linux_info: Option<LinuxInfo>,
    pub volumes: Vec<Volume>,
    /// The container's ports; empty with host networking.
    pub port_mappings: Vec<PortMapping>,
}

/// Who runs the container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    /// `DOCKER`: always an image.
    Docker,
    /// `MESOS`: a process, or an image.
    Mesos,
}

/// `container.docker`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Docker {
    /// The image with its tag.
    pub image: String,
    /// Whether it is pulled although it is there.
    pub force_pull_image: bool,
    /// Whether the container has the rights of the machine.
    pub privileged: bool,
    pub parameters: Vec<Parameter>,
    /// `pullConfig`: the secret with credentials of registries, as Docker's `config.json` has them.
    pub pull_secret: Option<String>,
}

/// An option for the engine, as on the command line of `docker run`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parameter {
    /// Its name, without dashes.
    pub key: String,
    pub value: String,
}

impl Parameter {
    /// As the executor takes options for which a task has no field.
    #[must_use]
    pub fn engine_option(&self) -> EngineOption {
        EngineOption { name: self.key.clone(), value: self.value.clone() }
    }

    /// What the option `volume` mounts; none: it is not written as the engine wants it.
    #[must_use]
    pub fn volume(&self) -> Option<HostVolume> {
        let mut parts = self.value.split(':');
        let host_path = parts.next()?;
        let container_path = parts.next()?;
        let mode = match parts.next() {
            None | Some("rw") => ReadMode::ReadWrite,
            Some("ro") => ReadMode::ReadOnly,
            Some(_) => return None,
        };
        let is_whole = parts.next().is_none() && !host_path.is_empty() && container_path.starts_with('/');
        is_whole.then(|| HostVolume { container_path: container_path.into(), host_path: host_path.into(), mode })
    }
}

impl Engine {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Docker => "DOCKER",
            Self::Mesos => "MESOS",
        }
    }
}
