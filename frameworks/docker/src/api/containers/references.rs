//! The networks and containers that a new container names. The engine only gets those that the core has resolved.

use super::{items, text};
use crate::api::Failure;
use docker_front_core::Placed;
use serde_json::Value;

/// Networks that every engine has. The empty name is the default.
const BUILT_IN: [&str; 5] = ["", "default", "bridge", "host", "none"];

/// Fields that may have the value `container:NAME`.
const MODES: [&str; 3] = ["NetworkMode", "PidMode", "IpcMode"];
const OF_CONTAINER: &str = "container:";

pub(super) fn networks(body: &Value) -> Vec<String> {
    let endpoints = body["NetworkingConfig"]["EndpointsConfig"].as_object().into_iter().flatten();
    let mut names: Vec<&str> = endpoints.map(|(name, _)| name.as_str()).collect();
    let mode = text(&body["HostConfig"]["NetworkMode"]);
    if !names.contains(&mode) {
        names.push(mode);
    }
    names.into_iter().filter(|name| is_own_network(name)).map(str::to_owned).collect()
}

/// The containers that must be on the same agent.
pub(super) fn containers(host_config: &Value) -> Vec<String> {
    let modes = MODES.iter().filter_map(|mode| text(&host_config[*mode]).strip_prefix(OF_CONTAINER));
    let listed = lists(host_config).iter().flat_map(|list| items(&host_config[*list]));
    modes.chain(listed.map(|entry| split(text(entry)).0)).map(str::to_owned).collect()
}

/// Replaces references to networks by their names, and those to containers by their ids.
pub(super) fn resolve(body: &mut Value, placed: &Placed) -> Result<(), Failure> {
    let network = |reference: &str| {
        placed.networks.iter().find(|(named, _)| named == reference).map(|(_, network)| network.name.clone())
    };
    let container = |reference: &str| {
        placed.beside.iter().find(|(named, _)| named == reference).map(|(_, container)| container.id.clone())
    };
    replace(body, network, container).ok_or_else(|| Failure::internal("a network or container was not resolved"))
}

fn replace(
    body: &mut Value,
    network: impl Fn(&str) -> Option<String>,
    container: impl Fn(&str) -> Option<String>,
) -> Option<()> {
    let network = |name: &str| if is_own_network(name) { network(name) } else { Some(name.to_owned()) };
    if let Some(Value::Object(endpoints)) = body.pointer_mut("/NetworkingConfig/EndpointsConfig") {
        for (name, endpoint) in std::mem::take(endpoints) {
            endpoints.insert(network(&name)?, endpoint);
        }
    }
    let host_config = &mut body["HostConfig"];
    for &list in lists(host_config) {
        for entry in host_config.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            let (reference, rest) = split(text(entry));
            // Without an alias, a link has the container's name.
            let rest = rest.or(reference.rsplit('/').next().filter(|_| list == "Links"));
            let id = container(reference)?;
            *entry = rest.map_or_else(|| id.clone(), |rest| format!("{id}:{rest}")).into();
        }
    }
    for field in MODES {
        let Some(Value::String(mode)) = host_config.get_mut(field) else { continue };
        if let Some(reference) = mode.strip_prefix(OF_CONTAINER) {
            *mode = format!("{OF_CONTAINER}{}", container(reference)?);
        } else if field == "NetworkMode" {
            *mode = network(mode)?;
        }
    }
    Some(())
}

/// The lists whose entries begin with a container. On a user's network, a link is only a name in DNS.
fn lists(host_config: &Value) -> &'static [&'static str] {
    if is_own_network(text(&host_config["NetworkMode"])) { &["VolumesFrom"] } else { &["VolumesFrom", "Links"] }
}

fn is_own_network(name: &str) -> bool {
    !BUILT_IN.contains(&name) && !name.starts_with(OF_CONTAINER)
}

/// Splits `web:ro` or `db:alias`.
fn split(entry: &str) -> (&str, Option<&str>) {
    entry.split_once(':').map_or((entry, None), |(reference, rest)| (reference, Some(rest)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn resolved(mut body: Value) -> Option<Value> {
        let networks = networks(&body);
        let containers = containers(&body["HostConfig"]);
        let known = |names: &[String], name: &str| names.iter().any(|one| one == name).then(|| name.to_uppercase());
        replace(&mut body, |name| known(&networks, name), |name| known(&containers, name)).map(|()| body)
    }

    #[test]
    fn containers_are_found_in_every_field_and_keep_their_options() {
        let body = json!({"HostConfig": {
            "NetworkMode": "container:a", "PidMode": "container:b", "IpcMode": "private",
            "VolumesFrom": ["c:ro", "d"], "Links": ["e:db", "node1/f"],
        }});
        let expected = json!({"HostConfig": {
            "NetworkMode": "container:A", "PidMode": "container:B", "IpcMode": "private",
            "VolumesFrom": ["C:ro", "D"], "Links": ["E:db", "NODE1/F:f"],
        }});
        assert_eq!(resolved(body), Some(expected));
    }

    #[test]
    fn on_a_network_of_the_user_a_link_pins_nothing() {
        let on = |first: &str, second: &str| {
            json!({
                "HostConfig": {"NetworkMode": first, "Links": ["db:db"]},
                "NetworkingConfig": {"EndpointsConfig": {first: {}, second: null, "bridge": {}}},
            })
        };
        assert_eq!(networks(&on("a", "b")), ["a", "b"]);
        assert_eq!(resolved(on("a", "b")), Some(on("A", "B")));
    }

    #[test]
    fn a_reference_that_the_core_has_not_resolved_never_reaches_the_engine() {
        for host_config in [json!({"NetworkMode": "other"}), json!({"VolumesFrom": ["other"]})] {
            assert_eq!(replace(&mut json!({"HostConfig": host_config}), |_| None, |_| None), None);
        }
    }
}
