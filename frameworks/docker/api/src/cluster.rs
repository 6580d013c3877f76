//! The paths and answers of the routes for Proffer's own commands.

use serde::{Deserialize, Serialize};

pub const VOLUMES_PATH: &str = "/proffer/volumes";
pub const VOLUME_PATH: &str = "/proffer/volumes/{name}";
/// Takes an [`OwnImageQuery`]. Answers `true` if the caller has a private tag of that name, and otherwise `false`.
pub const OWN_IMAGE_PATH: &str = "/proffer/own-image";

/// The path at which `DELETE` removes this volume.
#[must_use]
pub fn volume_path(name: &str) -> String {
    format!("{VOLUMES_PATH}/{name}")
}

#[derive(Debug, Deserialize)]
pub struct OwnImageQuery {
    #[serde(default)]
    pub name: String,
}

impl OwnImageQuery {
    /// The parameters of the URL.
    #[must_use]
    pub fn pairs(&self) -> [(&str, &str); 1] {
        [("name", &self.name)]
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Volumes {
    /// The caller's principal.
    pub caller: String,
    /// Tells this cluster's front from those of other clusters. It is empty for a front that is older than 0.6.
    #[serde(default)]
    pub pool: String,
    pub volumes: Vec<ListedVolume>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ListedVolume {
    pub name: String,
    pub owner: String,
    /// Empty if the volume has had no container, or is on shared storage.
    pub agent_id: String,
    pub hostname: String,
    pub is_used: bool,
    pub is_reachable: bool,
    pub is_lost: bool,
    /// For a copy, the path on the machine that made it.
    pub copy_of: String,
    /// Its Compose project, if it has one.
    pub project: String,
    /// Zero if the front is older than 0.6.
    #[serde(default)]
    pub created_ms: u64,
}
