//! Removes unused images that executors have pulled, the longest unused first, when their disk gets full.

use super::sandboxes::Policy;
use crate::{conditions::engine::EngineState, read_model::Model, resources::disk};
use agent_executor::{
    docker::{
        Engine, Removal,
        image_notes::{PulledImage, kept_digests},
    },
    layout::Layout,
};
use proto_types::{ConditionKind, TaskState};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::{Duration, Instant},
};
use tokio::{sync::watch, task::spawn_blocking};
use tracing::{info, warn};

/// Images go at so many times the headroom of sandboxes, so that they go first if both share a disk.
const HEADROOM_FACTOR: f64 = 2.0;

/// The time until an image that had to stay is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(60);

pub(crate) struct Images {
    pub(crate) engine: Engine,
    pub(crate) layout: Layout,
    pub(crate) model: Model,
    pub(crate) policy: Policy,
}

/// A recent attempt to remove an image, which has failed.
struct FailedRemoval {
    tried: Instant,
    /// Why an image stays that nothing needs.
    error: Option<String>,
}

/// The unused images that stay although their disk is short of room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unremoved {
    pub(crate) count: usize,
    /// Why one of them stays.
    pub(crate) example: String,
}

impl Unremoved {
    fn among(failures: &BTreeMap<String, FailedRemoval>) -> Option<Self> {
        let mut errors = failures.values().filter_map(|failure| failure.error.as_ref());
        let example = errors.next()?.clone();
        Some(Self { count: 1 + errors.count(), example })
    }
}

impl Images {
    /// Looks after each check of the engine, and reports the images that it cannot remove.
    pub(crate) async fn run(self, mut state: watch::Receiver<EngineState>, report: watch::Sender<Option<Unremoved>>) {
        let mut failures = BTreeMap::new();
        let mut refreshed = Instant::now();
        while state.changed().await.is_ok() {
            let directory = state.borrow_and_update().description().map(|engine| engine.image_directory.clone());
            let Some(directory) = directory else { continue };
            failures.retain(|_, failure: &mut FailedRemoval| failure.tried.elapsed() < RETRY_AFTER);
            if self.lacks_room(&directory).await {
                Box::pin(self.collect(&directory, &mut failures)).await;
            } else if refreshed.elapsed() >= self.policy.interval {
                // The time for which an app's images are kept runs from the end of its last task.
                refreshed = Instant::now();
                self.kept_digests().await;
            }
            report.send_replace(Unremoved::among(&failures));
        }
    }

    async fn lacks_room(&self, directory: &Path) -> bool {
        let directory = directory.to_owned();
        let headroom = self.policy.headroom * HEADROOM_FACTOR;
        let has_failed_pull = self.model.read().conditions_since.contains_key(&ConditionKind::NoRoomForImage);
        has_failed_pull || spawn_blocking(move || disk::has_less_than(&directory, headroom)).await.unwrap_or(false)
    }

    /// None: the agent does not know its tasks yet.
    async fn kept_digests(&self) -> Option<BTreeSet<String>> {
        let apps: BTreeSet<String> = {
            let data = self.model.read();
            data.agent.as_ref()?;
            data.tasks.values().filter_map(|task| task.info.as_ref()?.options.app_id.clone()).collect()
        };
        let layout = self.layout.clone();
        let keep = self.policy.delay;
        spawn_blocking(move || kept_digests(&layout, &apps, keep)).await.ok()
    }

    /// The keys of `failures` are the ids of images.
    async fn collect(&self, directory: &Path, failures: &mut BTreeMap<String, FailedRemoval>) {
        let layout = self.layout.clone();
        let mut images = spawn_blocking(move || PulledImage::list(&layout)).await.unwrap_or_default();
        let Some(kept) = self.kept_digests().await else { return };
        images.retain(|image| !kept.contains(&image.digest) && !failures.contains_key(&image.id));
        if images.is_empty() {
            return;
        }
        let Ok(in_use) = self.engine.images_in_use().await else { return };
        for image in images.iter().filter(|image| !in_use.contains(&image.id) && !self.is_starting(image)) {
            if let Err(failure) = self.remove(image).await {
                failures.insert(image.id.clone(), failure);
            } else if !self.lacks_room(directory).await {
                return;
            }
        }
    }

    /// Whether a task may have pulled the image, and has no container yet.
    fn is_starting(&self, image: &PulledImage) -> bool {
        let data = self.model.read();
        let starting =
            data.tasks.values().filter(|task| matches!(task.latest.state, TaskState::Staging | TaskState::Starting));
        starting.filter_map(|task| task.info.as_ref()?.image_name()).any(|name| name == image.name)
    }

    async fn remove(&self, image: &PulledImage) -> Result<(), FailedRemoval> {
        match self.engine.remove_image(image).await {
            Ok(Removal::Removed) => info!(image = image.name, id = image.id, "removed an unused image to make room"),
            Ok(Removal::Absent) => {}
            Ok(Removal::Needed) => return Err(FailedRemoval { tried: Instant::now(), error: None }),
            Err(error) => {
                warn!(image = image.name, %error, "an unused image stays");
                return Err(FailedRemoval { tried: Instant::now(), error: Some(error.to_string()) });
            }
        }
        image.forget(&self.layout);
        Ok(())
    }
}
