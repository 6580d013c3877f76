//! Finds a task's image at the engine, and pulls it if needed.

use super::{
    Spec,
    engine::{Engine, SHORT_TIMEOUT, call},
    error::{Error, lacks_image},
    image_notes::{self, PulledImage},
    owners,
    pull::{self, credentials},
};
use crate::{fetch::hex, layout::Layout};
use bollard::{
    Docker,
    models::{ImageConfig, ImageInspect},
    query_parameters::{InspectImageOptions, ListImagesOptions},
};
use proto_types::ResolvedImage;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// An image that the engine has.
pub(super) struct Image {
    /// The name, digest or id by which it was found.
    pub(super) reference: String,
    pub(super) resolved: ResolvedImage,
    pub(super) config: ImageConfig,
}

impl Engine {
    /// The task's pinned image, or else the one that its tag means here.
    pub(super) async fn image(
        &self,
        docker: &Docker,
        spec: &Spec,
        progress: &(dyn Fn(String) + Send + Sync),
    ) -> Result<Image, Error> {
        let name = spec.docker.image.as_str();
        let pinned = spec.task.options.pinned_image.as_deref();
        // A pull cannot change what a pinned image is, so the task must not depend on the registry.
        let present = match find(docker, spec).await {
            found if spec.docker.force_pull && pinned.is_none() => found.ok().flatten().map(|image| image.resolved.id),
            Ok(None) => None,
            Ok(Some(image)) => return Ok(image),
            Err(error) => return Err(error),
        };
        let _permit = self.permit(&self.shared.pulls).await?;
        let of_agent = self.shared.settings.credentials.clone();
        let credentials = credentials::search(&self.shared.searches, spec, of_agent).await;
        let had_login = credentials.is_ok();
        let source = by_digest(name, pinned).unwrap_or_else(|| name.to_owned());
        let reason = match pull::pull(docker, &source, credentials, !spec.docker.force_pull, progress).await {
            Ok(()) => match find(docker, spec).await? {
                Some(image) => {
                    if present.as_ref() != Some(&image.resolved.id) {
                        note_pull(spec, &image.resolved, had_login).await;
                    }
                    return Ok(image);
                }
                None => "the pull did not bring this image".to_owned(),
            },
            Err(Error::MissingImage { reason, .. }) => reason,
            Err(error) => return Err(error),
        };
        if let Some(image) = find_by_content(docker, spec).await? {
            return Ok(image);
        }
        let image = name.to_owned();
        Err(match pinned {
            Some(pinned) => Error::MissingPinnedImage { image, id: pinned.id.clone(), reason },
            None => Error::MissingImage { image, reason },
        })
    }
}

async fn note_pull(spec: &Spec, image: &ResolvedImage, had_login: bool) {
    let Some(digest) = image.digest.clone() else { return };
    let pulled = PulledImage { id: image.id.clone(), name: spec.docker.image.clone(), digest, had_login };
    let layout = Layout::around(&spec.sandbox);
    if let Ok(Err(error)) = spawn_blocking(move || pulled.note(&layout)).await {
        tracing::warn!(%error, image = spec.docker.image, "cannot note a pulled image, so the agent will never remove it");
    }
}

pub(super) async fn note_use(spec: &Spec, image: &ResolvedImage) {
    let layout = Layout::around(&spec.sandbox);
    let task = Arc::clone(&spec.task);
    let image = image.clone();
    if let Ok(Err(error)) = spawn_blocking(move || image_notes::note_use(&layout, &task, &image)).await {
        tracing::warn!(%error, task = %spec.task.id, "cannot note which images an app needs");
    }
}

async fn find(docker: &Docker, spec: &Spec) -> Result<Option<Image>, Error> {
    let name = spec.docker.image.as_str();
    let pinned = spec.task.options.pinned_image.as_deref();
    // The name comes first, because `docker ps` shows the reference.
    let references = [Some(name.to_owned()), by_digest(name, pinned), pinned.map(|pinned| pinned.id.clone())];
    find_among(docker, spec, references.into_iter().flatten().collect()).await
}

/// After its tag has moved, a loaded image has no name, and in another kind of store it has another id too. This inspects
/// every image, so it is the last attempt.
async fn find_by_content(docker: &Docker, spec: &Spec) -> Result<Option<Image>, Error> {
    let Some(pinned) = spec.task.options.pinned_image.as_deref().filter(|pinned| pinned.content.is_some()) else {
        return Ok(None);
    };
    let listed = call(SHORT_TIMEOUT, docker.list_images(None::<ListImagesOptions>)).await?;
    let listed = listed.map_err(|error| Error::of("list the images", &error))?;
    for image in listed.into_iter().filter(|image| owners::check_image(spec, &image.id, &image.repo_tags).is_ok()) {
        // Anybody may have built this image, and the hash leaves out the health check that the engine would run.
        let is_plain = |found: &Image| found.config.healthcheck.is_none() && found.resolved.volumes == pinned.volumes;
        if let Some(found) = find_among(docker, spec, vec![image.id]).await?.filter(is_plain) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

async fn find_among(docker: &Docker, spec: &Spec, references: Vec<String>) -> Result<Option<Image>, Error> {
    let name = spec.docker.image.as_str();
    let pinned = spec.task.options.pinned_image.as_deref();
    for reference in references {
        let found = match call(SHORT_TIMEOUT, docker.inspect_image(&reference, None::<InspectImageOptions>)).await? {
            Ok(found) => found,
            Err(error) if lacks_image(&error) => continue,
            Err(error) => return Err(Error::of("inspect the image", &error)),
        };
        let digests = digests_in(name, found.repo_digests.as_deref().unwrap_or_default());
        let own = describe(&found, digests.first().cloned());
        let resolved = match pinned {
            None => own,
            Some(pinned) if pinned.is_same(&own) || pinned.digest.iter().any(|one| digests.contains(one)) => {
                let content = pinned.content.clone().or(own.content);
                ResolvedImage { content, user: own.user, volumes: own.volumes, ..pinned.clone() }
            }
            Some(_) => continue,
        };
        owners::check_image(spec, &reference, &found.repo_tags.unwrap_or_default())?;
        return Ok(Some(Image { reference, resolved, config: found.config.unwrap_or_default() }));
    }
    Ok(None)
}

fn describe(found: &ImageInspect, digest: Option<String>) -> ResolvedImage {
    let config = found.config.clone().unwrap_or_default();
    let user = config.user.clone().filter(|user| !user.is_empty()).unwrap_or_else(|| "root".to_owned());
    let mut volumes = config.volumes.clone().unwrap_or_default();
    volumes.retain(|path| ResolvedImage::is_reportable(path));
    volumes.sort();
    volumes.truncate(ResolvedImage::VOLUMES_MAX);
    ResolvedImage {
        id: found.id.clone().unwrap_or_default(),
        digest,
        content: content_hash(found, &config),
        user: Some(user).filter(|user| ResolvedImage::is_reportable(user)),
        volumes,
    }
}

/// A hash of the layers, and of the settings that decide what runs. The classic image store takes its id from the image's
/// configuration and containerd's from its manifest, so one archive has two ids.
fn content_hash(found: &ImageInspect, config: &ImageConfig) -> Option<String> {
    let layers = found.root_fs.as_ref()?.layers.as_deref().filter(|layers| !layers.is_empty())?;
    let lists = [&config.env, &config.entrypoint, &config.cmd].map(|list| list.as_deref().unwrap_or_default());
    let texts =
        [&config.user, &config.working_dir, &config.stop_signal].map(|text| text.as_deref().unwrap_or_default());
    let hash = Sha256::digest(serde_json::json!([layers, lists, texts]).to_string());
    Some(format!("sha256:{}", hex(&hash)))
}

fn by_digest(name: &str, pinned: Option<&ResolvedImage>) -> Option<String> {
    Some(format!("{}@{}", repository(name), pinned?.digest.as_ref()?))
}

/// The digests of those entries of `RepoDigests` that belong to the repository of this name.
fn digests_in(name: &str, entries: &[String]) -> Vec<String> {
    let entries = entries.iter().filter_map(|entry| entry.split_once('@'));
    entries.filter(|(from, _)| short(from) == short(repository(name))).map(|(_, digest)| digest.to_owned()).collect()
}

pub(super) fn repository(name: &str) -> &str {
    let name = name.split_once('@').map_or(name, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository)
}

pub(super) fn short(repository: &str) -> &str {
    repository.trim_start_matches("index.docker.io/").trim_start_matches("docker.io/").trim_start_matches("library/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_the_same_in_both_stores_until_a_layer_or_its_command_changes() {
        let image = |id: &str, layer: &str, config: serde_json::Value| {
            let found =
                serde_json::json!({"Id": id, "RootFS": {"Type": "layers", "Layers": [layer]}, "Config": config});
            describe(&serde_json::from_value(found).unwrap(), None)
        };
        let classic =
            image("a", "1", serde_json::json!({"User": "", "Env": null, "Cmd": ["x"], "Volumes": {"/data": {}}}));
        assert_eq!((classic.user.as_deref(), classic.volumes.as_slice()), (Some("root"), &["/data".to_owned()][..]));
        assert!(classic.is_same(&image("b", "1", serde_json::json!({"Cmd": ["x"]}))));
        assert!(!classic.is_same(&image("b", "2", serde_json::json!({"Cmd": ["x"]}))));
        assert!(!classic.is_same(&image("b", "1", serde_json::json!({"Cmd": ["y"]}))));
    }

    #[test]
    fn only_digests_of_the_tags_repository_count() {
        let entries = ["host:5000/redis@a".to_owned(), "redis@b".to_owned()];
        for (name, digest) in [("host:5000/redis", "a"), ("docker.io/library/redis:7", "b"), ("redis:7@b", "b")] {
            assert_eq!(digests_in(name, &entries), [digest]);
        }
    }
}
