//! Asks an engine where it keeps its data, and whether it can run the containers of tasks.

use super::{
    containerd,
    engine::{Engine, SHORT_TIMEOUT, call},
};
use bollard::models::SystemInfo;
use std::{path::PathBuf, sync::Once};

/// Engines before version 27 do not say where their containerd listens.
const CONTAINERD_SOCKET: &str = "/run/containerd/containerd.sock";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// The directory of its containers and volumes.
    pub data_directory: PathBuf,
    /// The directory of its images, which may be on another disk.
    pub image_directory: PathBuf,
    /// Whether it runs with `userns-remap`.
    pub remaps_users: bool,
}

impl Engine {
    /// None: the engine does not answer.
    pub async fn describe(&self) -> Option<Description> {
        let info = call(SHORT_TIMEOUT, self.ready().await.ok()?.info()).await.ok()?.ok()?;
        let data_directory = PathBuf::from(info.docker_root_dir.as_ref()?);
        let image_directory = containerd_directory(&info).await.filter(|directory| directory.exists());
        let image_directory = image_directory.unwrap_or_else(|| data_directory.clone());
        let remaps_users = info.security_options.iter().flatten().any(|option| option == "name=userns");
        Some(Description { data_directory, image_directory, remaps_users })
    }
}

/// The directory in which containerd unpacks the engine's images. None: the engine stores them itself.
async fn containerd_directory(info: &SystemInfo) -> Option<PathBuf> {
    if !info.driver_status.iter().flatten().any(|row| *row == ["driver-type", containerd::SNAPSHOTTER]) {
        return None;
    }
    let socket = info.containerd.as_ref().and_then(|containerd| containerd.address.as_deref());
    let socket = socket.unwrap_or(CONTAINERD_SOCKET);
    let asked = call(SHORT_TIMEOUT, containerd::snapshotter_directory(socket.into(), info.driver.as_deref()?));
    match asked.await.ok()? {
        Ok(directory) => directory,
        Err(error) => {
            // The agent asks every minute.
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                tracing::warn!(socket, %error, "containerd does not say where it keeps images; watching the engine's disk");
            });
            None
        }
    }
}
