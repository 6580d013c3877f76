//! Host, persistent and secret volumes.

use crate::app::AppDefinition;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Volume {
    /// A directory or file of the agent.
    Host(HostVolume),
    /// Disk that outlives the instance.
    Persistent(PersistentVolume),
    /// A secret as a file.
    Secret(SecretVolume),
}

/// A directory or file of the agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostVolume {
    pub container_path: String,
    pub host_path: String,
    pub mode: ReadMode,
}

/// Disk that outlives the instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PersistentVolume {
    /// Where in the container; relative to the sandbox.
    pub container_path: String,
    pub mode: ReadMode,
    /// `persistent`.
    pub disk: PersistentDisk,
}

/// The disk that a persistent volume of an app or pod asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PersistentDisk {
    pub kind: PersistentKind,
    /// MiB.
    pub size: u64,
    /// `maxSize`, MiB.
    pub max_size: Option<u64>,
    pub profile_name: Option<String>,
    /// Constraints on the disk, as written.
    pub constraints: Vec<Vec<String>>,
}

/// A secret as a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretVolume {
    pub container_path: String,
    /// Its name in `secrets`.
    pub secret: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ReadMode {
    /// `RO`.
    ReadOnly,
    /// `RW`.
    #[default]
    ReadWrite,
}

/// What kind of disk a persistent volume is on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PersistentKind {
    /// `root`: a part of the agent's disk.
    #[default]
    Root,
    /// `path`: a part of another disk.
    Path,
    /// `mount`: a disk as a whole.
    Mount,
}

impl AppDefinition {
    /// The path of a secret that is mounted from a file of the agents: a source `file:///path` of an app with an image.
    pub(crate) fn secret_on_agents(&self, secret: &str) -> Option<&str> {
        self.container.as_ref()?.docker.as_ref()?;
        self.secrets.get(secret)?.strip_prefix("file://").filter(|path| path.starts_with('/'))
    }
}

impl Volume {
    #[must_use]
    pub fn container_path(&self) -> &str {
        match self {
            Self::Host(volume) => &volume.container_path,
            Self::Persistent(volume) => &volume.container_path,
            Self::Secret(volume) => &volume.container_path,
        }
    }
}

impl ReadMode {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ReadOnly => "RO",
            Self::ReadWrite => "RW",
        }
    }
}

impl PersistentKind {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Root => "root",
            Self::Path => "path",
            Self::Mount => "mount",
        }
    }
}
