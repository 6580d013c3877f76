//! Makes all instances of one version run the same images. The first container that runs decides what its tag means.

use crate::{
    app::{PathId, Timestamp},
    group::Root,
    instances::Instance,
    launch::NewInstance,
    release::Releases,
    run_spec::RunSpec,
    scheduler::{
        Marathon, View,
        stored::{self, Key},
    },
};
use proto_types::{ResolvedImage, TaskId, TaskOptions, TaskStatus};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The images of an app or pod, by configuration version and container. An app's container has an empty name.
pub(crate) type PinnedImages = BTreeMap<(Timestamp, String), ResolvedImage>;

/// Why an app or pod gets a new configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Definition,
    Secret,
}

impl View {
    /// Whether two versions of an app or pod are known to run different images, even if they name the same tags.
    pub(crate) fn have_different_images(&self, one: &RunSpec, other: &RunSpec) -> bool {
        let others: BTreeMap<_, _> = self.images_of(other.id(), other.config_version()).collect();
        let mut own = self.images_of(one.id(), one.config_version());
        own.any(|(container, image)| others.get(container).is_some_and(|other| !other.is_same(image)))
    }

    /// The images of one configuration, by container.
    pub fn images_of(&self, id: &PathId, config_version: Timestamp) -> impl Iterator<Item = (&str, &ResolvedImage)> {
        let all = self.images.get(id).into_iter().flat_map(|all| all.iter());
        all.filter(move |((version, _), _)| *version == config_version).map(|((_, name), image)| (name.as_str(), image))
    }
}

impl Marathon {
    /// Also names the images of the working release, which agents must keep for a rollback.
    pub(crate) fn add_pinned_images(&self, new: &mut NewInstance) {
        let app = &new.instance.app;
        let working = self.view.releases.get(app).and_then(Releases::working);
        let images = working.into_iter().flat_map(|version| self.view.images_of(app, version));
        let digests: Vec<String> =
            images.filter_map(|(_, image)| image.digest.clone()).take(TaskOptions::KEPT_IMAGES_MAX).collect();
        for task in &mut new.tasks {
            if !digests.is_empty() {
                Arc::make_mut(task).options.kept_image_digests.clone_from(&digests);
            }
            if let Some(image) = self.pinned_image(&new.instance, &task.id) {
                Arc::make_mut(task).options.pinned_image = Some(Box::new(image.identity()));
            }
        }
    }

    /// Pins the image in an update. An instance that started at the same time with another image is replaced.
    pub(crate) fn check_image(&mut self, status: &TaskStatus) {
        let Some(image) = status.image() else { return };
        let Some(instance) = self.instances.of_task(&status.task).filter(|one| one.is_wanted()).cloned() else {
            return;
        };
        match self.pinned_image(&instance, &status.task) {
            None => self.pin_images(&instance.app, [(key(&instance, &status.task), image)].into()),
            // Agents of 0.4 did not report an image's user and volumes.
            Some(pinned) if pinned.is_same(&image) && pinned.user.is_none() && image.user.is_some() => {
                self.pin_images(&instance.app, [(key(&instance, &status.task), image)].into());
            }
            Some(pinned) if pinned.is_same(&image) => {}
            // One that serves already was started by an earlier release, and a migration must not stop halfway.
            Some(_) if instance.runs() || self.spec_of(&instance).is_some_and(|spec| spec.run_once().is_some()) => {}
            Some(_) => self.stop_undrained(&instance.id),
        }
    }

    /// The images that the changed apps and pods of `target` keep, although their tags may have moved. A restart follows
    /// the tags, and so does a new definition with `forcePullImage`, unless it only gets another value of a secret.
    pub(crate) fn kept_images(&self, target: &Root, cause: Cause) -> BTreeMap<PathId, PinnedImages> {
        let apps = target.changed_apps(&self.view.root).into_iter().map(|change| change.id);
        let changed = apps.chain(target.changed_pods(&self.view.root).into_iter().map(|change| change.id));
        let kept = |id: PathId| {
            let (before, after) = RunSpec::find(&self.view.root, &id).zip(RunSpec::find(target, &id))?;
            let images = self.images_kept_by(before, &after, cause)?;
            (!images.is_empty()).then_some((id, images))
        };
        changed.filter_map(kept).collect()
    }

    fn images_kept_by(&self, before: RunSpec, after: &RunSpec, cause: Cause) -> Option<PinnedImages> {
        if after.config_version() != after.version() || after.runs_the_same_as(&before) {
            return None;
        }
        // A rollback that has failed still says which image the user wants.
        let has_failed = !self.view.is_in_history(&before)
            && (self.view.failed_release(&before).is_some() || self.view.has_never_worked(&before, self.wall()));
        let has_images = self.view.images_of(before.id(), before.config_version()).next().is_some();
        let source = if !has_failed || (has_images && cause == Cause::Secret) {
            before
        } else {
            // If the failed release had a new image, its fix must not return to the old one. The tag may be repaired.
            self.view.working_release(&before).filter(|good| !self.view.have_different_images(&before, good))?
        };
        let old = source.images();
        let new = after.images();
        let is_kept = |container: &str| {
            let both = old.get(container).zip(new.get(container));
            both.is_some_and(|((old, _), (new, pulls))| old == new && (cause == Cause::Secret || !pulls))
        };
        let images = self.view.images_of(after.id(), source.config_version()).filter(|(name, _)| is_kept(name));
        Some(images.map(|(name, image)| ((after.config_version(), name.to_owned()), image.clone())).collect())
    }

    /// Gives a configuration the images of an earlier one.
    pub(crate) fn copy_images(&mut self, id: &PathId, from: Timestamp, to: Timestamp) {
        let earlier = self.view.images_of(id, from);
        let copies: PinnedImages = earlier.map(|(name, image)| ((to, name.to_owned()), image.clone())).collect();
        if !copies.is_empty() {
            self.pin_images(id, copies);
        }
    }

    /// Lets the next instance of this version decide again. Its present instances stop, because they have the old images.
    pub(crate) fn unpin_images(&mut self, spec: &RunSpec) {
        let id = spec.id();
        let config_version = spec.config_version();
        if self.view.images_of(id, config_version).next().is_none() {
            return;
        }
        self.forget_pins(spec);
        let own = self.instances.of_app(id).filter(|one| one.config_version == config_version && one.is_wanted());
        own.map(|one| one.id.clone()).collect::<Vec<_>>().iter().for_each(|instance| self.stop(instance));
    }

    /// Lets the next instance of this version that reports its image decide again.
    pub(crate) fn forget_pins(&mut self, spec: &RunSpec) {
        let is_pinned = self.view.images_of(spec.id(), spec.config_version()).next().is_some();
        if let Some(images) = self.view.images.get_mut(spec.id()).filter(|_| is_pinned) {
            Arc::make_mut(images).retain(|(version, _), _| *version != spec.config_version());
            self.outbox.put(&Key::Images(spec.id().clone()), stored::images(images));
        }
    }

    pub(crate) fn forget_images(&mut self, id: &PathId) {
        if self.view.images.remove(id).is_some() {
            self.outbox.remove(&Key::Images(id.clone()));
        }
    }

    fn pinned_image(&self, instance: &Instance, task: &TaskId) -> Option<&ResolvedImage> {
        self.view.images.get(&instance.app)?.get(&key(instance, task))
    }

    /// Stores these images, and drops those of versions that cannot run again.
    pub(crate) fn pin_images(&mut self, id: &PathId, new: PinnedImages) {
        let apps = self.view.app_versions.get(id).into_iter().flat_map(|all| all.values()).map(|app| app.version_info);
        let pods = self.view.pod_versions.get(id).into_iter().flat_map(|all| all.values()).map(|pod| pod.version_info);
        let running = self.instances.of_app(id).map(|instance| instance.config_version);
        let kept: BTreeSet<_> = apps.chain(pods).map(|info| info.last_config_change_at).chain(running).collect();
        let images = Arc::make_mut(self.view.images.entry(id.clone()).or_default());
        images.retain(|(version, _), _| kept.contains(version));
        images.extend(new);
        self.outbox.put(&Key::Images(id.clone()), stored::images(images));
    }
}

fn key(instance: &Instance, task: &TaskId) -> (Timestamp, String) {
    let container = instance.containers.iter().find(|container| container.task == *task);
    (instance.config_version, container.map(|container| container.name.clone()).unwrap_or_default())
}
