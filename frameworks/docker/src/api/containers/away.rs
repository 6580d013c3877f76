//! Lists the containers of an agent that does not answer, from the core's records.

use crate::api::{Call, Failure, records};
use docker_front_api::labels;
use docker_front_core::{Container, View};
use proto_types::AgentId;
use serde_json::{Value, json};

type Test<'a> = Box<dyn Fn(&Container) -> bool + 'a>;

pub(super) fn listed(call: &Call, view: &View, agent: &AgentId) -> Result<Vec<Value>, Failure> {
    let filters = call.filters()?;
    let shows_ended = call.flag("all") || filters.contains_key("status");
    let mut found: Vec<_> = view.containers_of(call.owner().as_str()).filter(|one| one.agent == *agent).collect();
    found.retain(|container| shows_ended || container.state.runs());
    for (key, values) in &filters {
        let tests: Vec<Test> = values.iter().map(|value| test(view, key, value)).collect();
        // All labels must match, but only one value of another filter.
        let needed = if key == "label" { tests.len() } else { 1 };
        found.retain(|container| tests.iter().filter(|test| test(container)).count() >= needed);
    }
    Ok(found.into_iter().map(|container| entry(view, container)).collect())
}

/// A filter on something that only the engine knows matches nothing.
fn test<'a>(view: &'a View, key: &'a str, value: &'a str) -> Test<'a> {
    let pattern = (key == "name").then(|| records::pattern(value)).flatten();
    Box::new(move |container| match key {
        "name" => pattern.as_ref().is_some_and(|pattern| {
            pattern.is_match(&container.name) || pattern.is_match(&format!("/{}", container.name))
        }),
        "label" => match value.split_once('=') {
            Some((labels::AGENT, name)) => view.hostname(&container.agent) == name,
            Some((key, value)) => container.labels.get(key).is_some_and(|own| own == value),
            None => container.labels.contains_key(value),
        },
        "id" => container.id.starts_with(value),
        "status" => container.state.name() == value,
        "ancestor" => container.image == value,
        "volume" => container.volumes.contains(value),
        "network" => view.network(&container.owner, value).is_ok_and(|one| container.networks.contains(&one.id)),
        _ => false,
    })
}

fn entry(view: &View, container: &Container) -> Value {
    let state = container.state.name();
    let status = if container.state.runs() { "Up".to_owned() } else { state[..1].to_uppercase() + &state[1..] };
    let ports = container.ports.iter().filter(|_| container.state.runs()).map(|port| {
        let ip = if port.host_ip.is_empty() { "0.0.0.0" } else { &port.host_ip };
        json!({"IP": ip, "PrivatePort": port.container_port, "PublicPort": port.host_port, "Type": port.protocol.name()})
    });
    let networks = container.networks.iter().filter_map(|id| view.networks.get(id));
    let networks: Value = networks.map(|network| (network.name.clone(), json!({}))).collect();
    json!({
        "Id": container.id,
        "Names": [format!("/{}", container.name)],
        "Image": container.image,
        "ImageID": "",
        "Command": container.command,
        "Created": container.created_ms / 1000,
        "Ports": ports.collect::<Value>(),
        "Labels": container.labels,
        "State": state,
        "Status": format!("{status} (agent away)"),
        "HostConfig": {},
        "NetworkSettings": {"Networks": networks},
        "Mounts": [],
    })
}
