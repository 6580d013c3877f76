//! Finds the credentials for an image's registry. The engine stores none, so each pull sends them.

use super::config_file::{self, DOCKER_HUB, Logins};
use crate::{docker::Spec, host::safe_path::open_file, sandbox::staging};
use bollard::auth::DockerCredentials;
use proto_types::wording::span;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};

/// Where a task may have its own in its sandbox: people pack them there for Mesos and Marathon.
const IN_SANDBOX: [&str; 2] = [".docker/config.json", ".dockercfg"];
/// More is no file of credentials, bytes.
const LARGEST: u64 = 1 << 20;

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("too many earlier lookups are still waiting for a credential helper")]
    Busy,
    #[error(transparent)]
    Thread(io::Error),
    #[error("the credential lookup failed")]
    Panicked,
    #[error("the credential lookup timed out after {}", span(TIMEOUT))]
    Timeout,
    #[error("no credentials for {server}")]
    NotFound { server: String, source: Box<SourceError> },
}

impl Error {
    /// Whether the lookup has worked, and found that there is no login.
    pub(crate) fn is_absence(&self) -> bool {
        let Self::NotFound { source, .. } = self else { return false };
        match source.as_ref() {
            SourceError::NotConfigured | SourceError::AgentHasNone(_) => true,
            SourceError::AgentUnreadable(_, error) => error.kind() == io::ErrorKind::NotFound,
            SourceError::Task(_) | SourceError::Sandbox(..) | SourceError::AgentInvalid(..) => false,
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SourceError {
    #[error("neither the task nor the agent has any")]
    NotConfigured,
    #[error("the task's credentials cannot be used")]
    Task(#[source] config_file::Error),
    #[error("{0} in the sandbox cannot be used")]
    Sandbox(&'static str, #[source] config_file::Error),
    #[error("the agent's {} cannot be read", .0.display())]
    AgentUnreadable(PathBuf, #[source] io::Error),
    #[error("the agent's {} cannot be used", .0.display())]
    AgentInvalid(PathBuf, #[source] config_file::Error),
    #[error("the agent's {} has none", .0.display())]
    AgentHasNone(PathBuf),
}

pub(crate) async fn search(
    searches: &Arc<Semaphore>,
    spec: &Spec,
    of_agent: Option<PathBuf>,
) -> Result<DockerCredentials, Error> {
    let spec = spec.clone();
    in_own_thread(searches, move || find(&spec, of_agent.as_deref())).await
}

/// The agent's own credentials for an image.
pub(crate) async fn search_of_agent(
    searches: &Arc<Semaphore>,
    image: String,
    file: Option<PathBuf>,
) -> Result<DockerCredentials, Error> {
    in_own_thread(searches, move || for_server(server(&image), of_the_agent(file.as_deref(), server(&image)))).await
}

/// Programs that keep credentials may ask somebody who is not there. Neither the pull nor the end of this process waits
/// for them, and `searches` bounds how many there are.
async fn in_own_thread(
    searches: &Arc<Semaphore>,
    find: impl FnOnce() -> Result<DockerCredentials, Error> + Send + 'static,
) -> Result<DockerCredentials, Error> {
    let permit = searches.clone().try_acquire_owned();
    let permit = permit.map_err(|_| Error::Busy)?;
    let (answer, found) = oneshot::channel();
    let search = move || {
        let _ = answer.send(find());
        drop(permit);
    };
    thread::Builder::new().name("credentials".to_owned()).spawn(search).map_err(Error::Thread)?;
    match timeout(TIMEOUT, found).await {
        Ok(found) => found.unwrap_or(Err(Error::Panicked)),
        Err(_) => Err(Error::Timeout),
    }
}

/// Credentials for a container's image: the task's, else those in its sandbox, else the agent's.
fn find(spec: &Spec, of_agent: Option<&Path>) -> Result<DockerCredentials, Error> {
    let server = server(&spec.docker.image);
    let found = own(spec, server).and_then(|own| {
        own.map_or_else(|| of_the_agent(of_agent, server), Ok).map_err(|why| with_sandbox(why, spec, server))
    });
    for_server(server, found)
}

fn for_server(server: &str, found: Result<DockerCredentials, SourceError>) -> Result<DockerCredentials, Error> {
    found
        .map(|login| DockerCredentials { serveraddress: Some(server.to_owned()), ..login })
        .map_err(|why| Error::NotFound { server: server.to_owned(), source: why.into() })
}

/// The task's; none if it has none for this registry. Its helpers are ignored: they would run with the executor's rights.
fn own(spec: &Spec, server: &str) -> Result<Option<DockerCredentials>, SourceError> {
    let given = spec.docker.credentials.as_ref().map_or(Ok(None), |text| Logins::parse(text)?.stored(server));
    let given = given.map_err(SourceError::Task)?;
    Ok(given.or_else(|| in_sandbox(spec, server).find_map(|found| found.ok().flatten())))
}

/// What each of the files in the sandbox has for this registry.
fn in_sandbox<'a>(
    spec: &'a Spec,
    server: &'a str,
) -> impl Iterator<Item = Result<Option<DockerCredentials>, SourceError>> + 'a {
    IN_SANDBOX.into_iter().filter_map(move |name| {
        let text = open_file(&staging::place(&spec.sandbox, &spec.docker), name).and_then(read).ok()?;
        let found = Logins::parse(&text).and_then(|logins| logins.stored(server));
        Some(found.map_err(|why| SourceError::Sandbox(name, why)))
    })
}

/// A broken file in the sandbox is the likelier cause.
fn with_sandbox(why: SourceError, spec: &Spec, server: &str) -> SourceError {
    in_sandbox(spec, server).find_map(Result::err).unwrap_or(why)
}

fn of_the_agent(file: Option<&Path>, server: &str) -> Result<DockerCredentials, SourceError> {
    let file = file.ok_or(SourceError::NotConfigured)?;
    let text = File::open(file).and_then(read).map_err(|error| SourceError::AgentUnreadable(file.to_owned(), error))?;
    Logins::parse(&text)
        .and_then(|logins| logins.of_helper_or_stored(server))
        .map_err(|why| SourceError::AgentInvalid(file.to_owned(), why))?
        .ok_or_else(|| SourceError::AgentHasNone(file.to_owned()))
}

fn read(file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.take(LARGEST).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The name under which Docker keeps the login for the registry of an image.
fn server(image: &str) -> &str {
    registry_host(image).0.unwrap_or(DOCKER_HUB)
}

/// Splits the name of an image into its registry and the rest. None: it is Docker Hub.
fn registry_host(image: &str) -> (Option<&str>, &str) {
    let is_host =
        |first: &str| first.contains(['.', ':']) || first == "localhost" || first.contains(char::is_uppercase);
    match image.split_once('/') {
        Some(("docker.io" | "index.docker.io" | "registry-1.docker.io", rest)) => (None, rest),
        Some((first, rest)) if is_host(first) => (Some(first), rest),
        _ => (None, image),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_registry_of_an_image_is_its_first_part_if_that_is_a_host() {
        assert_eq!(["busybox", "library/busybox:1", "docker.io/library/busybox"].map(server), [DOCKER_HUB; 3]);
        assert_eq!(["quay.io/a/b", "localhost:5000/b"].map(server), ["quay.io", "localhost:5000"]);
    }
}
