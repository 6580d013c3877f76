//! Removes containers, and retries if the engine fails.

use super::{
    engine::{Engine, LONG_TIMEOUT, call},
    error::{Error, status},
};
use bollard::{Docker, query_parameters::RemoveContainerOptionsBuilder};
use proto_types::retry::Backoff;
use std::time::Duration;
use tokio::time::sleep;

/// Between tries to remove a container: soon at first, because the engine may be removing it already.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));

impl Engine {
    /// Removes a container, ended or not, with its unnamed volumes. One that is gone is fine.
    ///
    /// # Errors
    /// If the engine does not answer or cannot, or already removes it.
    pub async fn remove(&self, id: &str) -> Result<(), Error> {
        let docker = self.ready().await?;
        remove(&docker, id).await?;
        self.follows().remove(id);
        Ok(())
    }

    /// Removes a container for as long as it takes: an engine that cannot now is asked again.
    pub async fn remove_with_retries(&self, id: &str) {
        remove_with_retries(&self.wait_until_ready().await, id).await;
        self.follows().remove(id);
    }
}

/// Removes a container that nobody wants: now, or else when the engine can. What it was asked for it may still do later.
pub(super) async fn discard(docker: &Docker, id: &str) {
    if let Err(error) = remove(docker, id).await {
        tracing::warn!(container = id, %error, "cannot remove an unneeded container; retrying later");
        let docker = docker.clone();
        let id = id.to_owned();
        tokio::spawn(async move { remove_with_retries(&docker, &id).await });
    }
}

async fn remove_with_retries(docker: &Docker, id: &str) {
    let mut backoff = BACKOFF;
    while let Err(error) = remove(docker, id).await {
        tracing::warn!(container = id, %error, "cannot remove a container; retrying");
        sleep(backoff.next_pause()).await;
    }
}

async fn remove(docker: &Docker, id: &str) -> Result<(), Error> {
    let options = RemoveContainerOptionsBuilder::default().force(true).v(true).build();
    let answer = call(LONG_TIMEOUT, docker.remove_container(id, Some(options))).await?;
    answer.or_else(|error| match status(&error) {
        // Gone already.
        Some(404) => Ok(()),
        _ => Err(Error::of("remove the container", &error)),
    })
}
