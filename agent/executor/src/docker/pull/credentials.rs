//! Finds the credentials for an image's registry. The engine stores none, so each pull sends them.

use super::config_file::{DOCKER_HUB, Logins};
use crate::{docker::Spec, host::safe_path::open_file};
use bollard::auth::DockerCredentials;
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

/// How long a search may take.
const TIMEOUT: Duration = Duration::from_secs(30);

/// [`find`] in a thread of its own: programs that keep credentials may ask somebody who is not there. Neither the pull nor the
/// end of this process waits for them, and `searches` bounds how many there are.
pub(crate) async fn search(
    searches: &Arc<Semaphore>,
    spec: &Spec,
    of_agent: Option<PathBuf>,
) -> Result<DockerCredentials, String> {
    let permit = searches.clone().try_acquire_owned();
    let permit = permit.map_err(|_| "too many earlier lookups are still waiting for a credential helper".to_owned())?;
    let (answer, found) = oneshot::channel();
    let spec = spec.clone();
    let search = move || {
        let _ = answer.send(find(&spec, of_agent.as_deref()));
        drop(permit);
    };
    thread::Builder::new().name("credentials".to_owned()).spawn(search).map_err(|error| error.to_string())?;
    match timeout(TIMEOUT, found).await {
        Ok(found) => found.unwrap_or_else(|_| Err("the credential lookup failed".to_owned())),
        Err(_) => Err(format!("the credential lookup timed out after {} s", TIMEOUT.as_secs())),
    }
}

/// Credentials for a container's image: the task's, else those in its sandbox, else the agent's.
///
/// # Errors
/// Why there are none, in words.
fn find(spec: &Spec, of_agent: Option<&Path>) -> Result<DockerCredentials, String> {
    let server = server(&spec.docker.image);
    own(spec, server)
        .and_then(|own| {
            own.map_or_else(|| of_the_agent(of_agent, server), Ok).map_err(|why| with_sandbox(why, spec, server))
        })
        .map(|login| DockerCredentials { serveraddress: Some(server.to_owned()), ..login })
        .map_err(|why| format!("no credentials for {server}: {why}"))
}

/// The task's; none if it has none for this registry. Its helpers are ignored: they would run with the executor's rights.
fn own(spec: &Spec, server: &str) -> Result<Option<DockerCredentials>, String> {
    let given = spec.docker.credentials.as_ref().map_or(Ok(None), |text| Logins::parse(text)?.stored(server));
    let given = given.map_err(|why| format!("the task's credentials cannot be used: {why}"))?;
    Ok(given.or_else(|| in_sandbox(spec, server).find_map(|found| found.ok().flatten())))
}

/// What each of the files in the sandbox has for this registry.
fn in_sandbox<'a>(
    spec: &'a Spec,
    server: &'a str,
) -> impl Iterator<Item = Result<Option<DockerCredentials>, String>> + 'a {
    IN_SANDBOX.into_iter().filter_map(move |name| {
        let text = open_file(&spec.sandbox, name).and_then(read).ok()?;
        let found = Logins::parse(&text).and_then(|logins| logins.stored(server));
        Some(found.map_err(|why| format!("{name} in the sandbox cannot be used: {why}")))
    })
}

/// A broken file in the sandbox is the likelier cause.
fn with_sandbox(why: String, spec: &Spec, server: &str) -> String {
    in_sandbox(spec, server).find_map(Result::err).unwrap_or(why)
}

fn of_the_agent(file: Option<&Path>, server: &str) -> Result<DockerCredentials, String> {
    let file = file.ok_or("neither the task nor the agent has any")?;
    let text = File::open(file)
        .and_then(read)
        .map_err(|error| format!("the agent's {} cannot be read: {error}", file.display()))?;
    Logins::parse(&text)
        .and_then(|logins| logins.of_helper_or_stored(server))
        .map_err(|why| format!("the agent's {} cannot be used: {why}", file.display()))?
        .ok_or_else(|| format!("the agent's {} has none", file.display()))
}

fn read(file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.take(LARGEST).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The name under which Docker keeps the login for the registry of an image.
fn server(image: &str) -> &str {
    let is_host =
        |first: &str| first.contains(['.', ':']) || first == "localhost" || first.contains(char::is_uppercase);
    match image.split_once('/') {
        Some(("docker.io" | "index.docker.io" | "registry-1.docker.io", _)) => DOCKER_HUB,
        Some((first, _)) if is_host(first) => first,
        _ => DOCKER_HUB,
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
