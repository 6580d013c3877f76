//! The containers of a cluster: they are the engine's, so that the end of the processes under this one does not end them.

use agent_executor::{
    DOCKER_SOCKET,
    docker::{Engine, Settings},
};
use std::{
    env,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::timeout;

/// How long an engine may take to say what it has.
const PATIENCE: Duration = Duration::from_secs(5);

/// The engine that the agents use.
pub(crate) fn engine() -> Engine {
    Engine::new(Settings { socket: env::var_os(DOCKER_SOCKET).map(PathBuf::from), ..Settings::default() })
}

/// Removes all containers whose sandboxes lie in this directory. Without an engine there are none.
pub(super) async fn remove(directory: &Path) {
    let engine = engine();
    let removed = match timeout(PATIENCE, engine.in_directory(directory)).await {
        Ok(Ok(found)) => engine.remove_all(found).await,
        Ok(Err(error)) if error.is_passing() => return,
        Ok(Err(error)) => Err(error),
        Err(_) => return eprintln!("proffer: some of the cluster's containers may remain: the engine does not answer"),
    };
    if let Err(error) = removed {
        eprintln!("proffer: some of the cluster's containers may remain: {error}");
    }
}
