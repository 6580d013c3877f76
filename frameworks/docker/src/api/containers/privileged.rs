//! Keeps users who have lost `privileged` out of their containers that needed it.

use super::references;
use crate::api::{Call, Failure, records};
use docker_front_core::{Container, Placed, View, access};
use std::{collections::BTreeSet, sync::Arc};

/// The kind and name of an object that needs `privileged`.
type Cause = (&'static str, String);

/// Refuses to start or enter such a container.
pub(super) async fn check_use(call: &Call, container: &Container) -> Result<(), Failure> {
    if call.is_privileged() {
        return Ok(());
    }
    find_cause(call, [container]).await?.map_or(Ok(()), |(kind, name)| call.check_privileged_object(kind, &name))
}

/// Whether a new container gets access to the machine from one of its networks, or from a container that it names.
pub(super) async fn is_inherited(call: &Call, placed: &Placed) -> Result<bool, Failure> {
    let named: Vec<&Container> = placed.beside.iter().map(|(_, other)| other.as_ref()).collect();
    if let Some((kind, name)) = find_cause(call, named).await? {
        return call.check_privileged_object(kind, &name).map(|()| true);
    }
    Ok(placed.networks.iter().any(|(_, network)| access::needs_privileged(access::network, &network.body)))
}

/// Searches these containers, and those whose namespaces or volumes they have. Each is inspected once.
async fn find_cause(call: &Call, start: impl IntoIterator<Item = &Container>) -> Result<Option<Cause>, Failure> {
    let view = call.term.view();
    let mut waiting: Vec<&Container> = start.into_iter().collect();
    let mut seen = BTreeSet::new();
    while let Some(one) = waiting.pop() {
        if !seen.insert(&one.id) {
            continue;
        }
        if let Some(cause) = network_or_volume(call, &view, one).await? {
            return Ok(Some(cause));
        }
        let details = records::inspect(call, &one.agent, &call.path(&["containers", &one.id, "json"])).await?;
        let details = details.unwrap_or_default();
        if access::existing_needs_privileged(&details) {
            return Ok(Some(("container", one.name.clone())));
        }
        let named = references::containers(&details["HostConfig"]);
        waiting.extend(named.iter().filter_map(|id| view.container_by_id(id)).map(Arc::as_ref));
    }
    Ok(None)
}

async fn network_or_volume(call: &Call, view: &View, container: &Container) -> Result<Option<Cause>, Failure> {
    let mut networks = container.networks.iter().filter_map(|id| view.networks.get(id));
    if let Some(network) = networks.find(|network| access::needs_privileged(access::network, &network.body)) {
        return Ok(Some(("network", network.name.clone())));
    }
    for volume in container.volumes.iter().filter_map(|name| view.volumes.get(name)) {
        // With `privileged`, a user may also mount a volume that the engine had already.
        let details = records::inspect(call, &container.agent, &call.path(&["volumes", &volume.name])).await?;
        let is_foreign = details.is_some_and(|details| !records::is_own(call, &details));
        if is_foreign || access::needs_privileged(access::volume, &volume.body) {
            return Ok(Some(("volume", volume.name.clone())));
        }
    }
    Ok(None)
}
