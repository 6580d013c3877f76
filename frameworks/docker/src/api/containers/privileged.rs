//! Keeps users who have lost `privileged` out of their containers that needed it.

use super::references;
use crate::api::{Call, Failure, records};
use docker_front_core::{Container, Placed, View, access};
use std::{collections::BTreeSet, sync::Arc};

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

/// Also looks at the containers whose namespaces or volumes this one has.
async fn needs_privileged(call: &Call, container: &Container) -> Result<bool, Failure> {
    let view = call.term.view();
    let (mut waiting, mut seen) = (vec![container], BTreeSet::new());
    while let Some(one) = waiting.pop() {
        let details = records::inspect(call, &one.agent, &call.path(&["containers", &one.id, "json"])).await?;
        let details = details.unwrap_or_default();
        if access::existing_needs_privileged(&details) || has_privileged_network_or_volume(&view, one) {
            return Ok(true);
        }
        let named = references::containers(&details["HostConfig"]).into_iter().filter(|id| seen.insert(id.clone()));
        waiting.extend(named.filter_map(|id| view.container_by_id(&id)).map(Arc::as_ref));
    }
    Ok(false)
}

fn has_privileged_network_or_volume(view: &View, container: &Container) -> bool {
    let mut networks = container.networks.iter().filter_map(|id| view.networks.get(id));
    let mut volumes = container.volumes.iter().filter_map(|name| view.volumes.get(name));
    networks.any(|network| access::needs_privileged(access::network, &network.body))
        || volumes.any(|volume| access::needs_privileged(access::volume, &volume.body))
}
