//! Keeps users who have lost `privileged` out of their containers that needed it.

use crate::api::{Call, Failure, records};
use docker_front_core::{Container, Placed, access, labels};
use serde_json::Value;

/// Refuses to start or enter such a container.
pub(super) async fn check_use(call: &Call, container: &Container) -> Result<(), Failure> {
    if !call.is_privileged() && needs_privileged(call, container).await? {
        return call.check_privileged_object("container", &container.name);
    }
    Ok(())
}

/// Whether a new container gets access to the machine from one of its networks, or from a container that it names.
pub(super) async fn is_inherited(call: &Call, placed: &Placed) -> Result<bool, Failure> {
    for (_, other) in &placed.beside {
        if needs_privileged(call, other).await? {
            return call.check_privileged_object("container", &other.name).map(|()| true);
        }
    }
    Ok(placed.networks.iter().any(|(_, network)| access::needs_privileged(access::network, &network.body)))
}

async fn needs_privileged(call: &Call, container: &Container) -> Result<bool, Failure> {
    let details = records::inspect(call, &container.agent, &call.path(&["containers", &container.id, "json"])).await?;
    // The containers of earlier releases have no label.
    let needs = |details: Value| {
        details["Config"]["Labels"][labels::PRIVILEGED] == "true" || details["HostConfig"]["Privileged"] == true
    };
    Ok(details.is_some_and(needs))
}
