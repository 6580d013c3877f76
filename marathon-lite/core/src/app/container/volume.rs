//! Host, persistent and secret volumes.

use crate::{
    app::{AppDefinition, Artifact},
    reservations::persistent,
};

const ARCHIVES: [&str; 4] = [".tar", ".tgz", ".gz", ".zip"];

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

impl HostVolume {
    /// The names in its source, if that is a relative path.
    pub(crate) fn relative_names(&self) -> Vec<&str> {
        let names = self.host_path.split('/').filter(|name| !matches!(*name, "" | "."));
        if self.host_path.starts_with('/') { Vec::new() } else { names.collect() }
    }

    /// The name of the app's persistent volume, if that is its source.
    pub(crate) fn persistent_name(&self, app: &AppDefinition) -> Option<&str> {
        let [name] = self.relative_names()[..] else { return None };
        persistent(app).any(|(own, _)| own == name).then_some(name)
    }

    /// Whether its source is a bare name for something that the app fetches into its sandbox. In Marathon, every bare name
    /// is in the sandbox. Here the others are volumes of the engine, because apps keep their data in them.
    pub(crate) fn is_fetched(&self, app: &AppDefinition) -> bool {
        let fetches = |artifact: &Artifact| {
            let address = artifact.uri.split(['?', '#']).next().unwrap_or_default();
            let file = address.rsplit('/').next().unwrap_or_default();
            let first = artifact.dest_path.as_deref().and_then(|path| path.split('/').next()).unwrap_or(file);
            let is_archive = artifact.extract && ARCHIVES.iter().any(|ending| file.ends_with(ending));
            // Nobody could fill a volume that is only read, so it means a part of the archive.
            first == self.host_path || is_archive && self.mode == ReadMode::ReadOnly
        };
        !self.host_path.contains('/') && app.fetch.iter().any(fetches)
    }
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
