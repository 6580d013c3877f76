//! Finds a task's image at the engine, and pulls it if needed.

use super::{
    Spec,
    engine::{Engine, SHORT_TIMEOUT, call},
    error::{Error, lacks_image},
    owners,
    pull::{self, credentials},
};
use bollard::{Docker, models::ImageConfig};
use proto_types::ResolvedImage;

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
        let (name, pinned) = (spec.docker.image.as_str(), spec.task.options.pinned_image.as_deref());
        if !spec.docker.force_pull
            && let Some(image) = find(docker, spec).await?
        {
            return Ok(image);
        }
        let _permit = self.permit(&self.shared.pulls).await?;
        let of_agent = self.shared.settings.credentials.clone();
        let credentials = credentials::search(&self.shared.searches, spec, of_agent).await;
        let source = by_digest(name, pinned).unwrap_or_else(|| name.to_owned());
        let reason = match pull::pull(docker, &source, credentials, !spec.docker.force_pull, progress).await {
            Ok(()) => match find(docker, spec).await? {
                Some(image) => return Ok(image),
                None => "the pull did not bring this image".to_owned(),
            },
            Err(Error::MissingImage { reason, .. }) => reason,
            Err(error) => return Err(error),
        };
        let image = name.to_owned();
        Err(match pinned {
            Some(pinned) => Error::MissingPinnedImage { image, id: pinned.id.clone(), reason },
            None => Error::MissingImage { image, reason },
        })
    }
}

async fn find(docker: &Docker, spec: &Spec) -> Result<Option<Image>, Error> {
    let (name, pinned) = (spec.docker.image.as_str(), spec.task.options.pinned_image.as_deref());
    // The name comes first, because `docker ps` shows the reference.
    let references = [Some(name.to_owned()), by_digest(name, pinned), pinned.map(|pinned| pinned.id.clone())];
    for reference in references.into_iter().flatten() {
        let found = match call(SHORT_TIMEOUT, docker.inspect_image(&reference)).await? {
            Ok(found) => found,
            Err(error) if lacks_image(&error) => continue,
            Err(error) => return Err(Error::of("inspect the image", &error)),
        };
        let (id, digests) = (found.id.unwrap_or_default(), digests_in(name, &found.repo_digests.unwrap_or_default()));
        let resolved = match pinned {
            None => ResolvedImage { id, digest: digests.into_iter().next() },
            Some(pinned) if pinned.id == id || pinned.digest.iter().any(|one| digests.contains(one)) => pinned.clone(),
            Some(_) => continue,
        };
        owners::check_image(spec, &reference, &found.repo_tags.unwrap_or_default())?;
        return Ok(Some(Image { reference, resolved, config: found.config.unwrap_or_default() }));
    }
    Ok(None)
}

fn by_digest(name: &str, pinned: Option<&ResolvedImage>) -> Option<String> {
    Some(format!("{}@{}", repository(name), pinned?.digest.as_ref()?))
}

/// The digests of those entries of `RepoDigests` that belong to the repository of this name.
fn digests_in(name: &str, entries: &[String]) -> Vec<String> {
    let entries = entries.iter().filter_map(|entry| entry.split_once('@'));
    entries.filter(|(from, _)| short(from) == short(repository(name))).map(|(_, digest)| digest.to_owned()).collect()
}

fn repository(name: &str) -> &str {
    let name = name.split_once('@').map_or(name, |(name, _)| name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository)
}

fn short(repository: &str) -> &str {
    repository.trim_start_matches("index.docker.io/").trim_start_matches("docker.io/").trim_start_matches("library/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_digests_of_the_tags_repository_count() {
        let entries = ["host:5000/redis@a".to_owned(), "redis@b".to_owned()];
        for (name, digest) in [("host:5000/redis", "a"), ("docker.io/library/redis:7", "b"), ("redis:7@b", "b")] {
            assert_eq!(digests_in(name, &entries), [digest]);
        }
    }
}
