//! Keeps an engine from starting interrupted containers by itself.
//!
//! At a boot, an engine starts stopped containers with the policies `always` and `on-failure`. A drained agent has no node
//! executor then, so the front could neither see nor stop them. They get `unless-stopped` until their interruption ends.

use super::Node;
use serde_json::{Value, json};
use std::{convert::Infallible, fs, io, path::PathBuf, time::Duration};
use tokio::{
    sync::{Mutex, Notify},
    time::{sleep, timeout},
};

/// A stop waits only so long for a suspension, because the agent soon kills the executor of a drained machine.
const SUSPEND_TIMEOUT: Duration = Duration::from_secs(10);

const RETRY: Duration = Duration::from_secs(5);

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
    /// A failure is only logged, because the container must stop anyway.
    pub(super) async fn suspend_restart_policy(&self, key: &str) {
        let suspended = timeout(SUSPEND_TIMEOUT, self.substitute_restart_policy(key)).await;
        if let Err(error) = suspended.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
            tracing::warn!(key, %error, "cannot suspend a restart policy, so a reboot may start the container");
        }
    }

    async fn substitute_restart_policy(&self, key: &str) -> io::Result<()> {
        let Some(id) = &self.container_id(key) else { return Ok(()) };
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
            let keys = super::interruptions::keys_in(&self.suspended_policies.directory.lock().await);
            let mut has_failed = false;
            for key in keys {
                if let Err(error) = self.restore_restart_policy(&key).await {
                    tracing::warn!(key, %error, "cannot give a container its restart policy back");
                    has_failed = true;
                }
            }
            if has_failed {
                sleep(RETRY).await;
            } else {
                self.suspended_policies.interruption_ended.notified().await;
            }
        }
    }

    async fn restore_restart_policy(&self, key: &str) -> io::Result<()> {
        let directory = self.suspended_policies.directory.lock().await;
        if self.change(|state| state.is_interrupted(key)) {
            return Ok(());
        }
        let file = directory.join(hex::encode(key));
        // The owner may have chosen another policy meanwhile.
        if let Some(id) = self.container_id(key)
            && self.engine.restart_policy(&id).await?["Name"] == SUBSTITUTE
        {
            let policy: Value = serde_json::from_slice(&fs::read(&file)?)?;
            self.engine.set_restart_policy(&id, &policy).await?;
        }
        fs::remove_file(file)
    }

    fn container_id(&self, key: &str) -> Option<String> {
        self.change(|state| state.container(key).map(|container| container.id.clone()))
    }
}
