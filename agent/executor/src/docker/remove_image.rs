//! Removes an image that an executor has pulled, if nothing else needs it and it can be pulled again.

use super::{
    engine::{Engine, LONG_TIMEOUT, SHORT_TIMEOUT, call},
    error::{Error, lacks_image, status},
    image::{repository, short},
    image_notes::PulledImage,
    pull::{self, credentials},
};
use bollard::{
    Docker,
    query_parameters::{ListContainersOptionsBuilder, RemoveImageOptions},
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
        let docker = self.ready().await?;
        let found = match call(SHORT_TIMEOUT, docker.inspect_image(&image.id)).await? {
            Err(error) if lacks_image(&error) => return Ok(Removal::Absent),
            found => found.map_err(|error| Error::of("inspect the image", &error))?,
        };
        let is_own = |tag: &String| tag.contains('@') || short(tag) == short(&pull::with_tag(&image.name));
        if !found.repo_tags.iter().flatten().all(is_own) {
            return Ok(Removal::Needed);
        }
        Box::pin(self.check_registry(&docker, image)).await?;
        // Without force, the engine refuses if a container has come meanwhile.
        match call(LONG_TIMEOUT, docker.remove_image(&image.id, None::<RemoveImageOptions>, None)).await? {
            Ok(_) => Ok(Removal::Removed),
            Err(error) if status(&error) == Some(409) => Ok(Removal::Needed),
            Err(error) => Err(Error::of("remove the image", &error)),
        }
    }

    /// Pulls the image by its digest, which only fetches the manifest. Podman has no other call that asks a registry.
    async fn check_registry(&self, docker: &Docker, image: &PulledImage) -> Result<(), Error> {
        let source = format!("{}@{}", repository(&image.name), image.digest);
        let (name, of_agent) = (image.name.clone(), self.shared.settings.credentials.clone());
        let login = credentials::search_of_agent(&self.shared.searches, name, of_agent).await;
        let lacks_login = image.had_login && login.is_err();
        match call(SHORT_TIMEOUT, pull::pull(docker, &source, login, false, &|_| {})).await? {
            // The credentials of a task end with it. All that can be known then is that the registry answers.
            Err(Error::Pull { reason, .. }) if lacks_login && pull::wants_login(&reason) => Ok(()),
            // The engine only writes after the registry has answered.
            Err(error) if error.lacks_space() => Ok(()),
            checked => checked,
        }
    }
}
