//! The containers of a cluster: they are the engine's, so that the end of the processes under this one does not end them.

use agent_executor::docker::{Engine, Settings};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::timeout;

/// How long an engine may take to say what it has.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The engine that the agents use.
pub(crate) fn engine() -> Engine {
    Engine::new(Settings { socket: socket(&[]), ..Settings::default() })
}

/// The socket as an agent with these flags finds it: in the environment, or in the agents' configuration file.
fn socket(flags: &[&str]) -> Option<PathBuf> {
    let command = crate::arguments::command();
    let arguments = ["proffer", "agent"].iter().chain(flags).map(Into::into).collect();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_is_that_of_the_agents_configuration_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "docker-socket = \"/run/other.sock\"").unwrap();
        assert_eq!(socket(&["--config", file.path().to_str().unwrap()]), Some("/run/other.sock".into()));
    }
}
