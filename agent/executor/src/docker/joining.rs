//! Containers that have their network or memory in common with another one.

use super::{Spec, ending, error::Error};
use bollard::Docker;
use std::time::Duration;
use tokio::time::sleep;

/// Between two looks at a container that is still being started.
const PAUSE: Duration = Duration::from_millis(100);

/// Waits until all containers run that this one joins. Tasks of a group are started at once, and if one of them fails, nobody
/// waits for the others any more.
pub(super) async fn wait(docker: &Docker, spec: &Spec) -> Result<(), Error> {
    for name in &spec.joins {
        loop {
            match ending::state(docker, name).await {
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
