//! Follows the engine: a list of containers whenever it is back, and its events from then on.

use super::{
    Node,
    engine::{Scope, container_of_event},
};
use axum::body::Body;
use docker_front_core::{
    ContainerState, Engine,
    node_executor::{Observed, key_of},
};
use futures::TryStreamExt;
use proto_types::retry::Backoff;
use serde_json::{Value, json};
use std::{
    convert::Infallible,
    io,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    io::AsyncBufReadExt,
    sync::Notify,
    time::{Instant, interval_at, sleep},
};
use tokio_util::io::StreamReader;

const RETRY: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

/// Between two looks at what no event announces: whether the engine hangs, or has joined a swarm.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Between two lists of images. A build changes them many times.
const IMAGES_PAUSE: Duration = Duration::from_secs(1);

const CONTAINER_EVENTS: [&str; 8] = ["create", "start", "pause", "unpause", "die", "stop", "rename", "destroy"];
const IMAGE_EVENTS: [&str; 6] = ["pull", "tag", "untag", "delete", "load", "import"];

impl Node {
    pub(super) async fn watch_engine(self: Arc<Self>, scope: Scope) {
        let mut backoff = RETRY;
        loop {
            let Err(error) = Box::pin(self.follow_engine(&scope, &mut backoff)).await;
            let why = proffer_client::exit::chain(&error);
            if self.change(|state| state.engine_down(why.clone())) {
                tracing::warn!(why, "the Docker engine does not answer");
            }
            sleep(backoff.next_pause()).await;
        }
    }

    async fn follow_engine(self: &Arc<Self>, scope: &Scope, backoff: &mut Backoff) -> io::Result<Infallible> {
        // The engine answers before it has subscribed, so it has to repeat what happened in between.
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let filters =
            json!({"type": ["container", "image"], "event": ([&CONTAINER_EVENTS[..], &IMAGE_EVENTS].concat())});
        let events = self.engine.events(since, &filters).await?;
        let (version, info) = tokio::try_join!(self.engine.get("/version"), self.engine.get("/info"))?;
        let listed = self.engine.containers(scope).await?;
        for Observed { container, .. } in &listed {
            self.reopen_socket(key_of(container));
        }
        self.change(|state| state.engine_up(Engine { version, info }, listed));
        tracing::info!("the Docker engine answers");
        backoff.reset();
        let images_changed = Notify::new();
        tokio::select! {
            ended = self.follow_events(events, scope, &images_changed) => ended,
            ended = self.follow_images(&images_changed) => ended,
            ended = self.follow_info() => ended,
            ended = self.follow_interruptions() => ended,
        }
    }

    async fn follow_events(&self, events: Body, scope: &Scope, images_changed: &Notify) -> io::Result<Infallible> {
        let mut lines = StreamReader::new(events.into_data_stream().map_err(io::Error::other)).lines();
        let mut checks = interval_at(Instant::now() + CHECK_INTERVAL, CHECK_INTERVAL);
        loop {
            let line = tokio::select! {
                line = lines.next_line() => line?.ok_or_else(|| io::Error::other("the engine has stopped"))?,
                _ = checks.tick() => {
                    self.check_restarting().await?;
                    continue;
                }
            };
            let event: Value = serde_json::from_str(&line)?;
            let observed = container_of_event(&event);
            if event["Type"] == "image" {
                images_changed.notify_one();
            } else if scope.includes(&observed.container) {
                self.on_event(event["Action"].as_str().unwrap_or_default(), observed).await?;
            }
        }
    }

    async fn on_event(&self, action: &str, Observed { container: seen, exit_code }: Observed) -> io::Result<()> {
        let key = key_of(&seen).to_owned();
        let known = self.change(|state| state.container(&key).filter(|known| known.id == seen.id).cloned());
        let mut container = known.unwrap_or_else(|| seen.clone());
        match action {
            "destroy" => {
                self.change(|state| state.removed(&key, &seen.id));
                return Ok(());
            }
            "start" | "unpause" => container.state = ContainerState::Running,
            "pause" => container.state = ContainerState::Paused,
            "rename" => container.name = seen.name,
            // The event does not say whether the engine restarts the container.
            "die" => container.state = self.state_of(&container.id).await?,
            "stop" if container.state == ContainerState::Restarting => {
                container.state = self.state_of(&container.id).await?;
            }
            _ => {}
        }
        self.change(|state| state.observe(Observed { container, exit_code }));
        Ok(())
    }

    /// An engine may give up restarting a container without an event.
    async fn check_restarting(&self) -> io::Result<()> {
        let restarting: Vec<_> = self.change(|state| {
            state.containers().filter(|container| container.state == ContainerState::Restarting).cloned().collect()
        });
        for mut container in restarting {
            container.state = self.state_of(&container.id).await?;
            self.change(|state| state.observe(Observed { container, exit_code: None }));
        }
        Ok(())
    }

    async fn state_of(&self, id: &str) -> io::Result<ContainerState> {
        let inspected = self.engine.inspect(id).await?;
        Ok(inspected["State"]["Status"].as_str().map_or(ContainerState::Removing, ContainerState::of))
    }

    async fn follow_images(&self, changed: &Notify) -> io::Result<Infallible> {
        loop {
            match self.engine.images().await {
                Ok(images) => self.change(|state| state.images(images)),
                Err(error) => tracing::warn!(%error, "cannot list the engine's images"),
            }
            sleep(IMAGES_PAUSE).await;
            changed.notified().await;
        }
    }

    async fn follow_info(&self) -> io::Result<Infallible> {
        loop {
            sleep(CHECK_INTERVAL).await;
            let info = self.engine.get("/info").await?;
            self.change(|state| state.engine_info(info));
        }
    }
}
