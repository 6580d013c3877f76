//! Keeps an engine from starting interrupted containers by itself.
//!
//! At a boot, an engine starts stopped containers with the policies `always` and `on-failure`. A drained agent has no node
//! executor then, so the front could neither see nor stop them. They get `unless-stopped` until their interruption ends.

use super::Node;
use serde_json::{Value, json};
use std::{convert::Infallible, fs, io, path::PathBuf};
use tokio::sync::{Mutex, Notify};

const START_AT_BOOT: [&str; 2] = ["always", "on-failure"];

const SUBSTITUTE: &str = "unless-stopped";

#[derive(Debug)]
pub(super) struct SuspendedPolicies {
    /// It outlives the executor, and has a file with the owner's policy for each container's key. The lock keeps a
    /// suspension and its end in their order.
    directory: Mutex<PathBuf>,
    pub(super) interruption_ended: Notify,
}

impl SuspendedPolicies {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory: Mutex::new(directory), interruption_ended: Notify::new() }
    }
}

impl Node {
    pub(super) async fn suspend_restart_policy(&self, key: &str, id: &str) -> io::Result<()> {
        let directory = self.suspended_policies.directory.lock().await;
        let policy = self.engine.restart_policy(id).await?;
        if !START_AT_BOOT.iter().any(|name| policy["Name"] == *name) {
            return Ok(());
        }
        proffer_client::secrets::write(&directory.join(hex::encode(key)), policy.to_string().as_bytes())?;
        self.engine.set_restart_policy(id, &json!({"Name": SUBSTITUTE})).await
    }

    /// Gives each container its owner's policy back once its interruption has ended.
    pub(super) async fn follow_interruptions(&self) -> io::Result<Infallible> {
        loop {
            if let Err(error) = self.restore_restart_policies().await {
                tracing::warn!(%error, "cannot give a container its restart policy back");
            }
            self.suspended_policies.interruption_ended.notified().await;
        }
    }

    async fn restore_restart_policies(&self) -> io::Result<()> {
        let directory = self.suspended_policies.directory.lock().await;
        for key in super::interruptions::keys_in(&directory) {
            if self.change(|state| state.is_interrupted(&key)) {
                continue;
            }
            let file = directory.join(hex::encode(&key));
            let id = self.change(|state| state.container(&key).map(|container| container.id.clone()));
            // The owner may have chosen another policy meanwhile.
            if let Some(id) = id
                && self.engine.restart_policy(&id).await?["Name"] == SUBSTITUTE
            {
                let policy: Value = serde_json::from_slice(&fs::read(&file)?)?;
                self.engine.set_restart_policy(&id, &policy).await?;
            }
            fs::remove_file(file)?;
        }
        Ok(())
    }
}
