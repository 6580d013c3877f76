//! Removes the containers of an earlier executor that the agent does not ask for any more.

use super::{ContainersByTask, lock};
use crate::docker::{Engine, ListedContainer};
use std::{path::PathBuf, time::Duration};
use tokio::{task::JoinHandle, time::sleep};

/// How long the agent has to name the tasks that it wants adopted. It does so right after its welcome; much sooner, and a
/// busy agent's tasks would be ended.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Between tries to reach an engine. Most machines without one never get one.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Removes, once, what an earlier executor left.
pub(crate) struct OrphanCleanup {
    left: Orphans,
    running: Option<JoinHandle<()>>,
}

/// What an earlier executor may have left, and what of it is wanted.
#[derive(Clone)]
pub(crate) struct Orphans {
    pub(crate) engine: Engine,
    /// The directory of the framework's sandboxes: containers of other agents on this machine have theirs elsewhere.
    pub(crate) sandboxes: PathBuf,
    pub(crate) known: ContainersByTask,
}

impl OrphanCleanup {
    pub(crate) fn new(left: Orphans) -> Self {
        Self { left, running: None }
    }

    pub(crate) fn on_subscribed(&mut self) {
        self.running.get_or_insert_with(|| tokio::spawn(self.left.clone().remove(ADOPTION_TIMEOUT)));
    }

    /// What the agent has not named yet it may still name when it is back.
    pub(crate) fn on_disconnected(&mut self) {
        if let Some(unfinished) = self.running.take_if(|running| !running.is_finished()) {
            unfinished.abort();
        }
    }
}

impl Orphans {
    /// Removes all that is there now and is not asked for meanwhile.
    pub(crate) async fn remove(self, timeout: Duration) {
        let found = self.found().await;
        if found.is_empty() {
            return;
        }
        sleep(timeout).await;
        for container in found {
            if !self.is_known(&container) {
                tracing::warn!(container = container.id, "removing a container that an earlier executor left behind");
                self.engine.remove_with_retries(&container.id).await;
            }
        }
    }

    async fn found(&self) -> Vec<ListedContainer> {
        loop {
            match self.engine.in_directory(&self.sandboxes).await {
                Ok(found) => return found,
                Err(error) => {
                    tracing::debug!(
                        error = %proffer_client::exit::chain(&error),
                        "cannot look for leftover containers, because the Docker engine is not available"
                    )
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Whether it is one of a task that the agent named: sandboxes have the names of their tasks.
    fn is_known(&self, container: &ListedContainer) -> bool {
        let task = container.sandbox.file_name();
        lock(&self.known).keys().any(|known| task.is_some_and(|task| task == known.as_str()))
    }
}
