//! Removes an image that an executor has pulled, if nothing else needs it and it can be pulled again.

use super::{
    engine::{Engine, LONG_TIMEOUT, SHORT_TIMEOUT, call},
    error::{Error, lacks_image, status},
    image::{repository, short},
    image_notes::PulledImage,
    pull::{self, credentials},
    version::EngineKind,
};
use bollard::{
    Docker,
    auth::DockerCredentials,
    query_parameters::{InspectImageOptions, ListContainersOptionsBuilder, RemoveImageOptions},
};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    Removed,
    /// Somebody else has removed it.
    Absent,
    /// A container or another image uses it, or somebody has given it another name.
    Needed,
}

impl Engine {
    /// The ids of the images of all containers, also of stopped ones.
    ///
    /// # Errors
    /// The engine does not answer.
    pub async fn images_in_use(&self) -> Result<BTreeSet<String>, Error> {
        let options = ListContainersOptionsBuilder::default().all(true).build();
        let listed = call(SHORT_TIMEOUT, self.ready().await?.list_containers(Some(options))).await?;
        let listed = listed.map_err(|error| Error::of("list the containers", &error))?;
        Ok(listed.into_iter().filter_map(|container| container.image_id).collect())
    }

    /// # Errors
    /// Its registry does not confirm that it has the image, or the engine fails.
    pub async fn remove_image(&self, image: &PulledImage) -> Result<Removal, Error> {
        let (docker, engine_kind) = self.connect().await?;
        let found = match call(SHORT_TIMEOUT, docker.inspect_image(&image.id, None::<InspectImageOptions>)).await? {
            Err(error) if lacks_image(&error) => return Ok(Removal::Absent),
            found => found.map_err(|error| Error::of("inspect the image", &error))?,
        };
        let is_own = |tag: &String| tag.contains('@') || short(tag) == short(&pull::with_tag(&image.name));
        if !found.repo_tags.iter().flatten().all(is_own) {
            return Ok(Removal::Needed);
        }
        Box::pin(self.check_registry(&docker, engine_kind, image)).await?;
        // A pull by digest gives the image a second name in Podman, which then refuses to remove it by its id.
        let second_name = (engine_kind == EngineKind::Podman).then(|| by_digest(image));
        for reference in second_name.iter().chain([&image.id]) {
            // Without force, the engine refuses if a container has come meanwhile.
            match call(LONG_TIMEOUT, docker.remove_image(reference, None::<RemoveImageOptions>, None)).await? {
                Err(error) if status(&error) == Some(409) => return Ok(Removal::Needed),
                Err(error) if status(&error) != Some(404) => return Err(Error::of("remove the image", &error)),
                _ => {}
            }
        }
        Ok(Removal::Removed)
    }

    /// Checks that the registry still has the image's digest.
    async fn check_registry(&self, docker: &Docker, engine_kind: EngineKind, image: &PulledImage) -> Result<(), Error> {
        let source = by_digest(image);
        let of_agent = self.shared.settings.credentials.clone();
        let login = credentials::search_of_agent(&self.shared.searches, image.name.clone(), of_agent).await;
        let lacks_login = image.had_login && login.as_ref().is_err_and(credentials::Error::is_absence);
        let answer = match engine_kind {
            EngineKind::Docker => fetch_manifest(docker, &source, login.ok()).await,
            // Podman has no call that only asks a registry, but its pulls always do.
            EngineKind::Podman => call(SHORT_TIMEOUT, pull::pull(docker, &source, login, false, &|_| {})).await?,
        };
        match answer {
            // Podman only writes after the registry has answered.
            Err(error) if engine_kind == EngineKind::Podman && error.lacks_space() => Ok(()),
            // The credentials of a task end with it, and a refusal does not tell whether the image is still there.
            Err(Error::Pull { image, reason }) if lacks_login => {
                let reason = format!("it was pulled with a login, and the agent has none for its registry: {reason}");
                Err(Error::Pull { image, reason })
            }
            answer => answer,
        }
    }
}

fn by_digest(image: &PulledImage) -> String {
    format!("{}@{}", repository(&image.name), image.digest)
}

/// Fetches a manifest from its registry. A pull would not do, because Docker's classic store takes it from its cache.
async fn fetch_manifest(docker: &Docker, source: &str, login: Option<DockerCredentials>) -> Result<(), Error> {
    let answer = call(SHORT_TIMEOUT, Box::pin(docker.inspect_registry_image(source, login))).await?;
    answer.map(drop).map_err(|error| match Error::of("ask the registry", &error) {
        Error::Refused { reason, .. } => Error::Pull { image: source.to_owned(), reason },
        other => other,
    })
}
