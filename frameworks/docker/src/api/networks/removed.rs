//! Networks that were removed while a stopped container was connected to them, as by `docker network prune`.

use super::{engine, send};
use crate::api::{Call, Failure, records};
use docker_front_core::{Command, Container, Network};
use serde_json::json;

/// Replaces each removed network of the container by its owner's new network of that name, if there is one.
pub(crate) async fn rejoin(call: &Call, container: &Container) -> Result<(), Failure> {
    let view = call.term.view();
    for (removed, name) in &container.removed_networks {
        let Some(network) = view.network_by_name(name).filter(|network| network.owner == container.owner) else {
            continue;
        };
        engine::check_permission(call, network)?;
        call.term.ask(Command::ConnectNetwork { id: network.id.clone(), key: container.key.clone() }).await?;
        engine::ensure(call, network, &container.agent).await?;
        renew_endpoint(call, container, network).await?;
        // This comes last, so that the next start repeats what has failed.
        call.term.ask(Command::DisconnectNetwork { id: removed.clone(), key: container.key.clone() }).await?;
    }
    Ok(())
}

/// The engine still has the removed network's id. Connecting a stopped container again replaces that, and the old
/// settings keep its aliases and fixed addresses.
async fn renew_endpoint(call: &Call, container: &Container, network: &Network) -> Result<(), Failure> {
    let details = records::inspect(call, &container.agent, &call.path(&["containers", &container.id, "json"])).await?;
    let mut endpoint = details.unwrap_or_default()["NetworkSettings"]["Networks"][&network.name].clone();
    // The user may have disconnected the container.
    let Some(settings) = endpoint.as_object_mut() else { return Ok(()) };
    settings.remove("NetworkID");
    let body = json!({"Container": container.id, "EndpointConfig": endpoint});
    send(&Call { action: "connect", ..call.clone() }, &network.name, container, &body).await.map(drop)
}
