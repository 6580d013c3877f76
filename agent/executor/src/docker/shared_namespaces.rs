//! Waits for the containers whose network or IPC namespace another container shares.

use super::{Spec, error::Error, state};
use bollard::Docker;
use std::time::Duration;
use tokio::time::sleep;

/// Between two looks at a container that is still being started.
const PAUSE: Duration = Duration::from_millis(100);

/// Waits until all containers run that this one joins. Tasks of a group are started at once, and if one of them fails, nobody
/// waits for the others any more.
pub(crate) async fn wait(docker: &Docker, spec: &Spec) -> Result<(), Error> {
    for name in &spec.joins {
        loop {
            match state::state(docker, name).await {
                Ok(state) if state.running => break,
                Ok(state) if !state.created => {
                    let reason = format!("it shares the network or memory of container {name}, which has ended");
                    return Err(Error::Refused { what: "start the container", reason });
                }
                Ok(_) | Err(Error::Gone(_)) => sleep(PAUSE).await,
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}
