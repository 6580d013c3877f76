//! Finds existing containers by their labels or sandboxes.

use super::{
    create::{KEEP_OUTPUT_LABEL, SANDBOX_LABEL},
    engine::{Engine, SHORT_TIMEOUT, call},
    error::Error,
    state::{self, Exit},
};
use crate::output::retention::Rotation;
use bollard::{
    models::{ContainerSummary, ContainerSummaryStateEnum},
    query_parameters::ListContainersOptionsBuilder,
};
use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    time::Duration,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub id: String,
    pub running: bool,
    /// For how long, if it does.
    pub ran: Duration,
    /// How it ended; none: it runs or never ran.
    pub exit: Option<Exit>,
    pub ip_address: Option<String>,
}

/// A container, known by its sandbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedContainer {
    pub id: String,
    pub sandbox: PathBuf,
}

impl Engine {
    /// Looks for a container with all these labels, and takes up following its output.
    pub async fn find(&self, labels: &[(String, String)]) -> Result<Option<Found>, Error> {
        let docker = self.ready().await?;
        let mut listed = self.list(labels.iter().map(|(name, value)| format!("{name}={value}")).collect()).await?;
        // Should there be several, the one that runs, or else the youngest.
        listed.sort_by_key(|found| (found.state == Some(ContainerSummaryStateEnum::RUNNING), found.created));
        let Some(found) = listed.pop() else { return Ok(None) };
        let id = found.id.unwrap_or_default();
        let state = match state::state(&docker, &id).await {
            Err(Error::Gone(_)) => return Ok(None),
            other => other?,
        };
        let mut labels = found.labels.unwrap_or_default();
        let kept = labels.get(KEEP_OUTPUT_LABEL).and_then(|text| Rotation::parse(text).ok());
        if let Some(sandbox) = labels.remove(SANDBOX_LABEL).filter(|_| !state.created) {
            self.follow(&docker, &id, PathBuf::from(sandbox), kept.unwrap_or(self.shared.settings.rotation));
        }
        let exit = (!state.running && !state.created).then_some(state.exit);
        Ok(Some(Found { id, running: state.running, ran: state.ran, exit, ip_address: state.ip_address }))
    }

    /// The containers whose sandboxes lie in a directory, ended ones too.
    pub async fn in_directory(&self, directory: &Path) -> Result<Vec<ListedContainer>, Error> {
        let listed = self.list(vec![SANDBOX_LABEL.to_owned()]).await?;
        let contained = listed.into_iter().filter_map(|found| {
            let sandbox = PathBuf::from(found.labels?.remove(SANDBOX_LABEL)?);
            Some(ListedContainer { id: found.id?, sandbox }).filter(|found| found.sandbox.starts_with(directory))
        });
        Ok(contained.collect())
    }

    pub async fn remove_all(&self, containers: impl IntoIterator<Item = ListedContainer>) -> Result<(), Error> {
        let mut result = Ok(());
        for container in containers {
            result = self.remove(&container.id).await.and(result);
        }
        result
    }

    /// The containers with all these labels, ended ones too.
    pub(crate) async fn list(&self, labels: Vec<String>) -> Result<Vec<ContainerSummary>, Error> {
        let docker = self.ready().await?;
        let filters = HashMap::from([("label".to_owned(), labels)]);
        let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
        let listed = call(SHORT_TIMEOUT, docker.list_containers(Some(options))).await?;
        listed.map_err(|error| Error::of("list containers", &error))
    }
}
