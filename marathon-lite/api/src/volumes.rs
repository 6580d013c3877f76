//! The persistent volumes of apps and pods: `/v2/volumes`. Marathon has no such route.

use serde::{Deserialize, Serialize};

/// Every route answers with this. `GET` lists all volumes, and the others list those that they have changed.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppVolumes {
    /// How long a volume is kept after its app has gone.
    pub retention_seconds: u64,
    pub volumes: Vec<AppVolume>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AppVolume {
    pub name: String,
    pub reservation: String,
    pub agent_id: String,
    pub host: String,
    /// The id of its present or last app or pod.
    pub app: String,
    pub earlier_apps: Vec<String>,
    pub path: String,
    pub size_mib: u64,
    /// A fixed name, such as `in use`. Commands print the names that they do not know.
    pub state: String,
    pub expires_in_seconds: Option<u64>,
}

impl AppVolume {
    /// Whether an instance of its app has it, or will get it.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        matches!(self.state.as_str(), "attached" | "in use" | "waiting" | "unmounted")
    }

    /// Whether its app can get it without a command.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !matches!(self.state.as_str(), "detached" | "removing")
    }

    /// Whether it is kept for an app that does not exist.
    #[must_use]
    pub fn is_kept(&self) -> bool {
        self.state == "kept"
    }
}

/// The body of `POST /v2/volumes`, and of `attach`, `detach` and `keep`.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VolumeRequest {
    pub agent_id: String,
    /// The app or pod for which the volume is created, or to which it is attached.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The name of the volume that an attached one replaces, or `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace: Option<String>,
}
