//! What the engine says about a container that has copies.

use crate::front::Front;
use anyhow::Result;
use serde_json::Value;
use std::path::Path;

pub(super) struct Container {
    /// The container's path in the API.
    pub(super) path: String,
    details: Value,
}

impl Container {
    pub(super) async fn inspect(front: &mut Front, path: &str) -> Result<Self> {
        Ok(Self { path: path.to_owned(), details: front.get(&format!("{path}/json")).await? })
    }

    pub(super) fn id(&self) -> &str {
        self.details["Id"].as_str().unwrap_or_default()
    }

    pub(super) fn is_running(&self) -> bool {
        self.details["State"]["Running"] == true
    }

    pub(super) fn is_removed_at_its_end(&self) -> bool {
        self.details["HostConfig"]["AutoRemove"] == true
    }

    /// The path in the container at which it has the volume.
    pub(super) fn target_of(&self, volume: &str) -> Option<&str> {
        let mut mounts = self.details["Mounts"].as_array().into_iter().flatten();
        mounts.find(|mount| mount["Name"] == volume)?["Destination"].as_str()
    }

    /// The folder of its Compose project.
    pub(super) fn project_folder(&self) -> Option<&Path> {
        self.details["Config"]["Labels"]["com.docker.compose.project.working_dir"].as_str().map(Path::new)
    }

    /// Whether the user has mounted the volume by its name, to look at a copy or to repair it. The front mounts the copy
    /// of a bind mount with `NoCopy`.
    pub(super) fn names_volume(&self, volume: &str) -> bool {
        let list = |name: &str| self.details["HostConfig"][name].as_array().into_iter().flatten();
        let is_bound = |bind: &Value| bind.as_str().and_then(|bind| bind.split(':').next()) == Some(volume);
        let is_mounted = |mount: &Value| mount["Source"] == volume && mount["VolumeOptions"]["NoCopy"] != true;
        list("Binds").any(is_bound) || list("Mounts").any(is_mounted)
    }
}
