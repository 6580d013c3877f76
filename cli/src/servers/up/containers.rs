//! The containers of a cluster: they are the engine's, so that the end of the processes under this one does not end them.

use agent_executor::{
    DOCKER_SOCKET,
    docker::{Engine, Settings},
};
use anyhow::Result;
use bollard::query_parameters::{ListContainersOptions, ListNetworksOptions, ListVolumesOptions, RemoveVolumeOptions};
use docker_front_api::labels::POOL;
use std::{
    collections::HashMap,
    ffi::OsStr,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{net::UnixStream, time::timeout};

/// How long an engine may take to say what it has.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The engine that the agents use.
pub(crate) fn engine() -> Engine {
    Engine::new(Settings { socket: socket(&[]), ..Settings::default() })
}

/// Whether this user can connect to the agents' engine. It does not wait for an answer.
pub(super) async fn has_engine() -> bool {
    let Some(socket) = socket(&[]) else { return false };
    UnixStream::connect(socket).await.is_ok()
}

/// The lines of the welcome that name the agents' engine.
pub(super) fn describe_engine() -> Option<String> {
    Some(describe(&socket(&[])?, std::env::var_os("DOCKER_HOST").as_deref()))
}

/// Agents never follow `DOCKER_HOST`, because it may lead to a Docker front or to another machine.
fn describe(socket: &Path, docker_host: Option<&OsStr>) -> String {
    let line = format!("  engine    {}", socket.display());
    let is_other = |host: &OsStr| host.to_string_lossy().strip_prefix("unix://").map(Path::new) != Some(socket);
    if docker_host.is_some_and(|host| !host.is_empty() && is_other(host)) {
        return format!(
            "{line}\n            DOCKER_HOST is ignored; for another engine, set {DOCKER_SOCKET} to the path of its socket"
        );
    }
    line
}

/// The socket as an agent with these flags finds it: in the environment, or in the agents' configuration file.
fn socket(flags: &[&str]) -> Option<PathBuf> {
    let arguments: Vec<_> = ["proffer", "agent"].iter().chain(flags).map(Into::into).collect();
    let command = crate::arguments::command_for(&arguments);
    let arguments = proffer_server::configuration::layer(&command, arguments).ok()?;
    let matches = command.ignore_errors(true).try_get_matches_from(arguments).ok()?;
    matches.subcommand_matches("agent")?.get_one::<PathBuf>("docker_socket").cloned()
}

/// Removes all containers whose sandboxes lie in this directory. Without an engine there are none.
pub(super) async fn remove(directory: &Path) {
    let engine = engine();
    let removed = match timeout(TIMEOUT, engine.in_directory(directory)).await {
        Ok(Ok(found)) => engine.remove_all(found).await,
        Ok(Err(error)) if error.is_transient() => return,
        Ok(Err(error)) => Err(error),
        Err(_) => return eprintln!("proffer: some of the cluster's containers may remain: the engine does not answer"),
    };
    if let Err(error) = removed {
        eprintln!("proffer: some of the cluster's containers may remain: {error}");
    }
}

/// Removes the containers that the Docker front of this cluster has made and, `with_data`, its networks and volumes.
pub(super) async fn remove_pool(cluster: &str, with_data: bool) {
    let engine = engine();
    if engine.version(TIMEOUT).await.is_some()
        && let Err(error) = Box::pin(remove_labelled(&engine, cluster, with_data)).await
    {
        eprintln!("proffer: some containers, networks or volumes with the label {POOL} may remain: {error}");
    }
}

async fn remove_labelled(engine: &Engine, cluster: &str, with_data: bool) -> Result<()> {
    let docker = engine.docker()?;
    let filters = || Some(HashMap::from([("label".to_owned(), vec![POOL.to_owned()])]));
    let is_own = |labels: Option<&HashMap<String, String>>| {
        labels.and_then(|labels| labels.get(POOL)?.split_once('/')).is_some_and(|(owner, _)| owner == cluster)
    };
    let options = ListContainersOptions { all: true, filters: filters(), ..ListContainersOptions::default() };
    for container in docker.list_containers(Some(options)).await?.iter().filter(|one| is_own(one.labels.as_ref())) {
        engine.remove(container.id.as_deref().unwrap_or_default()).await?;
    }
    if !with_data {
        return Ok(());
    }
    let networks = docker.list_networks(Some(ListNetworksOptions { filters: filters() })).await?;
    for network in networks.iter().filter(|one| is_own(one.labels.as_ref())) {
        docker.remove_network(network.id.as_deref().unwrap_or_default()).await?;
    }
    let volumes = docker.list_volumes(Some(ListVolumesOptions { filters: filters() })).await?.volumes;
    for volume in volumes.iter().flatten().filter(|one| is_own(Some(&one.labels))) {
        docker.remove_volume(&volume.name, None::<RemoveVolumeOptions>).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_is_that_of_the_agents_configuration_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "docker-socket = \"/run/other.sock\"").unwrap();
        assert_eq!(socket(&["--config", file.path().to_str().unwrap()]), Some("/run/other.sock".into()));
    }

    #[test]
    fn the_welcome_names_the_engine_and_says_if_docker_host_names_another() {
        let lines = |host: Option<&str>| describe(Path::new("/run/docker.sock"), host.map(OsStr::new));
        for same in [None, Some(""), Some("unix:///run/docker.sock")] {
            assert_eq!(lines(same), "  engine    /run/docker.sock");
        }
        for other in ["unix:///run/user/1000/podman/podman.sock", "tcp://127.0.0.1:8082"] {
            let lines = lines(Some(other));
            assert!(lines.contains("DOCKER_HOST is ignored") && lines.contains("PROFFER_DOCKER_SOCKET"), "{lines}");
        }
    }
}
