//! Who we are at the registry of an image: the engine keeps no credentials, each pull brings them.

use super::engine::Spec;
use crate::beneath::open_file;
use bollard::auth::DockerCredentials;
use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential_from_reader};
use serde_json::{Map, Value, json};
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
/// Docker's own registry, as its files call it, now and formerly.
const DOCKER_HUB: [&str; 2] = ["https://index.docker.io/v1/", "index.docker.io"];

/// How long a search may take.
const TIMEOUT: Duration = Duration::from_secs(30);

/// [`find`] in a thread of its own: programs that keep credentials may ask somebody who is not there. Neither the pull nor the
/// end of this process waits for them, and `searches` bounds how many there are.
pub(super) async fn search(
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
    let servers = servers(&spec.docker.image);
    let server = servers[0];
    own(spec, &servers)
        .and_then(|own| own.map_or_else(|| of_the_agent(of_agent, &servers), Ok))
        .map(|credential| credentials(credential, server))
        .map_err(|why| format!("no credentials for {server}: {why}"))
}

/// The task's; none if it has none for this registry.
fn own(spec: &Spec, servers: &[&str]) -> Result<Option<DockerCredential>, String> {
    if let Some(text) = &spec.docker.credentials {
        let text =
            without_helpers(text).ok_or("the task's credentials are not in the format of Docker's config.json")?;
        match look_up(&text, servers) {
            Err(CredentialRetrievalError::NoCredentialConfigured) => {}
            found => {
                return found
                    .map(Some)
                    .map_err(|error| format!("the task's credentials: {}", error.to_string().trim_end()));
            }
        }
    }
    let in_sandbox = IN_SANDBOX.iter().filter_map(|name| open_file(&spec.sandbox, name).and_then(read).ok());
    Ok(in_sandbox.filter_map(|text| without_helpers(&text)).find_map(|text| look_up(&text, servers).ok()))
}

fn of_the_agent(file: Option<&Path>, servers: &[&str]) -> Result<DockerCredential, String> {
    let file = file.ok_or("neither the task nor the agent has any")?;
    let text = File::open(file)
        .and_then(read)
        .map_err(|error| format!("the agent's {} cannot be read: {error}", file.display()))?;
    look_up(&text, servers).map_err(|error| match error {
        CredentialRetrievalError::NoCredentialConfigured => format!("the agent's {} has none", file.display()),
        other => format!("the agent's {} cannot be used: {}", file.display(), other.to_string().trim_end()),
    })
}

fn look_up(text: &str, servers: &[&str]) -> Result<DockerCredential, CredentialRetrievalError> {
    let mut found = Err(CredentialRetrievalError::NoCredentialConfigured);
    for server in servers {
        found = get_credential_from_reader(text.as_bytes(), server);
        if !matches!(found, Err(CredentialRetrievalError::NoCredentialConfigured)) {
            return found;
        }
    }
    found
}

fn read(file: File) -> io::Result<String> {
    let mut text = String::new();
    file.take(LARGEST).read_to_string(&mut text)?;
    Ok(text)
}

/// A task's file without the programs that it names: they would run with the executor's rights. In the older of the two
/// forms the registries stand alone.
fn without_helpers(text: &str) -> Option<String> {
    let file: Value = serde_json::from_str(text).ok()?;
    let registries = file.get("auths").unwrap_or(&file).as_object()?;
    let registries: Map<String, Value> = registries
        .iter()
        .filter(|(_, entry)| entry.is_object())
        .map(|(name, entry)| (name.clone(), entry.clone()))
        .collect();
    Some(json!({"auths": registries}).to_string())
}

fn credentials(credential: DockerCredential, server: &str) -> DockerCredentials {
    let serveraddress = Some(server.to_owned());
    match credential {
        DockerCredential::IdentityToken(token) => {
            DockerCredentials { identitytoken: Some(token), serveraddress, ..DockerCredentials::default() }
        }
        DockerCredential::UsernamePassword(name, password) => DockerCredentials {
            username: Some(name),
            password: Some(password),
            serveraddress,
            ..DockerCredentials::default()
        },
    }
}

/// The names under which files have the registry of an image.
fn servers(image: &str) -> Vec<&str> {
    match image.split_once('/') {
        Some((first, _)) if first.contains(['.', ':']) || first == "localhost" => match first {
            "docker.io" | "index.docker.io" | "registry-1.docker.io" => DOCKER_HUB.into(),
            other => vec![other],
        },
        _ => DOCKER_HUB.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_registry_of_an_image_is_its_first_part_if_that_is_a_host() {
        assert_eq!(servers("busybox"), DOCKER_HUB);
        assert_eq!(servers("library/busybox:1"), DOCKER_HUB);
        assert_eq!(servers("docker.io/library/busybox"), DOCKER_HUB);
        assert_eq!(servers("quay.io/a/b"), ["quay.io"]);
        assert_eq!(servers("localhost:5000/b"), ["localhost:5000"]);
    }

    #[test]
    fn both_forms_of_files_are_read_and_programs_of_tasks_are_not_run() {
        let registries = json!({"https://r.example/v1/": {"auth": "bWU6c2VjcmV0"}});
        let own = DockerCredential::UsernamePassword("me".to_owned(), "secret".to_owned());
        for file in [registries.clone(), json!({"auths": registries, "credHelpers": {"r.example": "evil"}})] {
            let text = without_helpers(&file.to_string()).unwrap();
            assert_eq!(look_up(&text, &["r.example"]).unwrap(), own);
            assert_eq!(look_up(&text, &DOCKER_HUB), Err(CredentialRetrievalError::NoCredentialConfigured));
        }
        assert_eq!(without_helpers("{"), None);
        let only_helper = without_helpers(r#"{"credsStore": "evil"}"#).unwrap();
        assert_eq!(look_up(&only_helper, &["r.example"]), Err(CredentialRetrievalError::NoCredentialConfigured));
    }
}
