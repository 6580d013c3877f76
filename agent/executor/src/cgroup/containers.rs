//! The cgroups of containers. They lie beside those of process tasks, so that their CPU shares are compared.

use super::{CGROUPS, Hierarchy, SCOPE, SLICE};
use std::path::{Path, PathBuf};

impl Hierarchy {
    /// The directory of systemd's scope, if the tasks are in it.
    #[must_use]
    pub fn scope(&self) -> Option<&Path> {
        let Self::V2 { root, .. } = self else { return None };
        root.parent().filter(|above| above.ends_with(SCOPE))
    }

    /// The parent cgroup for containers, as an absolute path in its tree. None: the engine chooses.
    #[must_use]
    pub fn container_parent(&self) -> Option<String> {
        if !nix::unistd::geteuid().is_root() || !self.has("cpu") {
            return None;
        }
        match self {
            Self::V1 { .. } => Some(format!("/{}", super::BASE)),
            // systemd puts containers only in slices.
            Self::V2 { .. } if self.scope().is_some() => Some(format!("/{SLICE}")),
            Self::V2 { root, .. } => Some(format!("/{}", root.strip_prefix(CGROUPS).ok()?.display())),
        }
    }
}

/// A running container's directory in the tree with the memory controller, if its cgroup has this parent.
#[must_use]
pub fn container_cgroup(parent: &str, id: &str) -> Option<PathBuf> {
    let parent = proffer_os::memory::tree().join(parent.trim_start_matches('/'));
    let names = [id.to_owned(), format!("docker-{id}.scope"), format!("libpod-{id}"), format!("libpod-{id}.scope")];
    names.into_iter().map(|name| parent.join(name)).find(|cgroup| cgroup.is_dir())
}
