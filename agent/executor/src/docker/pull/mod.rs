//! Pulls images, and reports the progress.

mod config_file;
pub(crate) mod credentials;

use super::error::Error;
use bollard::{Docker, auth::DockerCredentials, models::CreateImageInfo, query_parameters::CreateImageOptionsBuilder};
use futures::{Stream, StreamExt};
use proto_types::wording::span;
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};
use tokio::time::timeout;

/// A pull that says nothing for so long is over.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
const BETWEEN_PROGRESS: Duration = Duration::from_millis(300);
/// Layers of one image that are counted; the engine has fewer.
const LAYERS: usize = 1024;

#[derive(Debug, Default)]
struct Progress {
    /// By layer: bytes here, bytes in all.
    layers: HashMap<String, (i64, i64)>,
}

impl Progress {
    fn on_step(&mut self, step: CreateImageInfo) {
        let (Some(layer), Some(status)) = (step.id, step.status) else { return };
        if self.layers.len() >= LAYERS && !self.layers.contains_key(&layer) {
            return;
        }
        match status.as_str() {
            "Downloading" => {
                let detail = step.progress_detail.unwrap_or_default();
                if let (Some(current), Some(total)) = (detail.current, detail.total) {
                    self.layers.insert(layer, (current, total));
                }
            }
            "Download complete" | "Pull complete" => {
                if let Some((current, total)) = self.layers.get_mut(&layer) {
                    *current = *total;
                }
            }
            _ => {}
        }
    }

    fn percent(&self) -> i64 {
        let (current, total) = self.layers.values().fold((0_i64, 0_i64), |(current, total), layer| {
            (current.saturating_add(layer.0.max(0)), total.saturating_add(layer.1.max(0)))
        });
        if total == 0 { 0 } else { (i128::from(current) * 100 / i128::from(total)).clamp(0, 100) as i64 }
    }
}

/// Pulls an image, telling how far it is. Most registries give most images to anybody, so that without `credentials` it is
/// tried as well.
pub(crate) async fn pull(
    docker: &Docker,
    image: &str,
    credentials: Result<DockerCredentials, credentials::Error>,
    missing: bool,
    progress: &(dyn Fn(String) + Send + Sync),
) -> Result<(), Error> {
    let options = CreateImageOptionsBuilder::default().from_image(&with_tag(image)).build();
    let steps = docker.create_image(Some(options), None, credentials.as_ref().ok().cloned()).map(|step| {
        step.map_err(|error| match Error::of("pull the image", &error) {
            Error::Refused { reason, .. } => {
                let image = image.to_owned();
                let reason = with_login_hint(reason, &credentials);
                if missing { Error::MissingImage { image, reason } } else { Error::Pull { image, reason } }
            }
            other => other,
        })
    });
    follow(steps.boxed(), image, STALL_TIMEOUT, progress).await
}

/// Reports the steps of a pull until they end, or until none has come for `stall`.
async fn follow(
    mut steps: impl Stream<Item = Result<CreateImageInfo, Error>> + Unpin,
    image: &str,
    stall: Duration,
    progress: &(dyn Fn(String) + Send + Sync),
) -> Result<(), Error> {
    let stalled = |_| Error::Pull {
        image: image.to_owned(),
        reason: format!("no progress for {}; check the registry and this agent's Docker engine", span(stall)),
    };
    let mut state = Progress::default();
    let mut told = (Instant::now(), 0);
    progress(format!("pulling {image}: 0 %"));
    while let Some(step) = timeout(stall, steps.next()).await.map_err(stalled)? {
        state.on_step(step?);
        let percent = state.percent();
        if percent != told.1 && told.0.elapsed() >= BETWEEN_PROGRESS {
            told = (Instant::now(), percent);
            progress(format!("pulling {image}: {percent} %"));
        }
    }
    Ok(())
}

/// A registry's refusal, with why it was asked as nobody if that may be what is wrong.
fn with_login_hint(reason: String, credentials: &Result<DockerCredentials, credentials::Error>) -> String {
    match credentials {
        Err(why) if sounds_like_refusal(&reason) => format!("{reason} ({})", proffer_client::exit::chain(why)),
        _ => reason,
    }
}

/// Only a hint depends on this, because engines and registries use many other words.
fn sounds_like_refusal(reason: &str) -> bool {
    ["unauthorized", "denied", "no basic auth"].iter().any(|words| reason.contains(words))
}

/// The image with a tag: without one the engine would pull all there are.
pub(super) fn with_tag(image: &str) -> String {
    let name = image.rsplit_once('/').map_or(image, |(_, name)| name);
    if name.contains([':', '@']) { image.to_owned() } else { format!("{image}:latest") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bollard::models::ProgressDetail;
    use futures::stream;

    #[tokio::test]
    async fn a_pull_may_be_slow_but_fails_when_it_stalls() {
        let stall = Duration::from_millis(100);
        // Each step is due before the timeout, so a busy machine cannot change their order.
        let slow = || {
            let mut ticks = tokio::time::interval(stall / 4);
            stream::poll_fn(move |context| ticks.poll_tick(context).map(|_| Some(Ok(CreateImageInfo::default()))))
                .take(12)
        };
        follow(slow(), "redis", stall, &|_| ()).await.unwrap();
        let why = follow(slow().chain(stream::pending()), "redis", stall, &|_| ()).await.unwrap_err().to_string();
        assert!(why.starts_with("image \"redis\" cannot be pulled: no progress for "), "{why}");
    }

    #[test]
    fn an_image_without_tag_is_the_latest() {
        assert_eq!(with_tag("redis"), "redis:latest");
        assert_eq!(with_tag("host:5000/redis"), "host:5000/redis:latest");
        assert_eq!(with_tag("host:5000/redis:7"), "host:5000/redis:7");
        assert_eq!(with_tag("redis@sha256:0"), "redis@sha256:0");
    }

    #[test]
    fn progress_is_over_all_layers() {
        let step = |id: &str, status: &str, current, total| CreateImageInfo {
            id: Some(id.to_owned()),
            status: Some(status.to_owned()),
            progress_detail: Some(ProgressDetail { current, total }),
            ..CreateImageInfo::default()
        };
        let mut progress = Progress::default();
        assert_eq!(progress.percent(), 0);
        progress.on_step(step("a", "Downloading", Some(30), Some(100)));
        progress.on_step(step("b", "Downloading", Some(0), Some(100)));
        assert_eq!(progress.percent(), 15);
        progress.on_step(step("a", "Download complete", None, None));
        assert_eq!(progress.percent(), 50);
    }
}
