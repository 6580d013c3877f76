//! Keeps a task out of the networks and private images that other users have made through the Docker front.

use super::{
    Spec,
    engine::{SHORT_TIMEOUT, call},
    error::{Error, status},
};
use access::Owner;
use bollard::{Docker, query_parameters::InspectNetworkOptions};
use proto_types::{container::Network, task::OWNER_LABEL};

pub(super) async fn check_network(docker: &Docker, spec: &Spec) -> Result<(), Error> {
    let (Some(owner), Network::Named(name)) = (Owner::recorded(&spec.task.options), &spec.docker.network) else {
        return Ok(());
    };
    if name.starts_with("container:") {
        return Ok(());
    }
    let labels = match call(SHORT_TIMEOUT, docker.inspect_network(name, None::<InspectNetworkOptions>)).await? {
        Ok(network) => network.labels.unwrap_or_default(),
        // The engine's refusal of the container names a missing network.
        Err(error) if status(&error) == Some(404) => return Ok(()),
        Err(error) => return Err(Error::of("inspect the network", &error)),
    };
    match labels.get(OWNER_LABEL) {
        Some(creator) if !owner.may_join_network_of(creator) => {
            Err(Error::Foreign { kind: "network", name: name.clone() })
        }
        _ => Ok(()),
    }
}

/// Checks an image that was found by `reference`, which may be its id, and that has these `tags`.
pub(super) fn check_image(spec: &Spec, reference: &str, tags: &[String]) -> Result<(), Error> {
    let Some(owner) = Owner::recorded(&spec.task.options) else { return Ok(()) };
    if owner.may_use_image(reference) && (tags.is_empty() || tags.iter().any(|tag| owner.may_use_image(tag))) {
        return Ok(());
    }
    Err(Error::Foreign { kind: "image", name: spec.docker.image.clone() })
}
