//! Networks. A local network is only a record until its first container, and stays on that container's agent.

mod engine;
mod removed;

pub(crate) use engine::ensure;
pub(crate) use removed::rejoin;

use super::{
    Call, Failure,
    records::{self, Listed, object, success, text},
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_core::{Answer, Command, Container, Network, View, access};
use serde_json::{Value, json};
use std::sync::Arc;

/// The networks that every engine has.
const BUILTIN: [&str; 3] = ["bridge", "host", "none"];

pub(crate) async fn create(call: Call, request: Request) -> Result<Response, Failure> {
    let body = access::network(&call.caller, &super::body(request).await?)?;
    let owner = call.owner().as_str().to_owned();
    let name = text(&body, "Name").unwrap_or_default().to_owned();
    let is_overlay = body["Driver"] == "overlay";
    // Engines list these drivers, but refuse further networks with them.
    let is_reserved = body["Driver"] == "host" || body["Driver"] == "null";
    // Only an engine can tell whether it has a plugin that it does not list.
    let first = match is_overlay {
        true => Some(engine::swarm_manager(&call)?),
        false => {
            engine::first_agent(&call).filter(|_| is_reserved || !records::has_known_driver(&call, "Network", &body))
        }
    };
    let command = Command::CreateNetwork { owner, name, is_overlay, body };
    let Answer::Network(network) = call.term.ask(command).await? else {
        return Err(Failure::internal("the network was not recorded"));
    };
    if let Some(first) = first
        && let Err(failure) = engine::create(&call, &network, &first).await
    {
        call.term.ask(Command::RemoveNetwork(network.id.clone())).await?;
        return Err(failure);
    }
    Ok((StatusCode::CREATED, Json(json!({"Id": network.id, "Warning": ""}))).into_response())
}

pub(crate) async fn list(call: Call, _: Request) -> Result<Response, Failure> {
    let mut all = listed(&call);
    all.extend(builtin(&call).await.into_iter().map(|details| Listed { details, is_used: true, is_builtin: true }));
    let known = ["name", "id", "label", "driver", "scope", "type", "dangling"];
    Ok(Json(records::filter(&call, &known, all)?).into_response())
}

pub(crate) async fn inspect(call: Call, _: Request) -> Result<Response, Failure> {
    let details = match find(&call).await? {
        Found::Builtin(details) => details,
        Found::Own(network) => {
            let recorded = describe(&call, &network);
            let mut details = engine::inspect(&call, &network).await.unwrap_or_else(|| recorded.clone());
            for field in ["Id", "Created", "Labels"] {
                details[field] = recorded[field].clone();
            }
            details
        }
    };
    Ok(Json(details).into_response())
}

pub(crate) async fn remove(call: Call, _: Request) -> Result<Response, Failure> {
    // Other requests keep their 404, because Compose only creates a network after one.
    let view = call.term.view();
    let found = find(&call).await.map_err(|failure| match view.cannot_tell("network", &call.name) {
        Some(refusal) if failure.status == StatusCode::NOT_FOUND => refusal.into(),
        _ => failure,
    });
    match found? {
        Found::Own(network) => delete(&call, &network).await.map(|()| StatusCode::NO_CONTENT.into_response()),
        Found::Builtin(_) => {
            Err(Failure::forbidden(format!("{} is a pre-defined network and cannot be removed", call.name)))
        }
    }
}

pub(crate) async fn prune(call: Call, _: Request) -> Result<Response, Failure> {
    let unused = listed(&call).into_iter().filter(|network| !network.is_used).collect();
    let mut deleted = Vec::new();
    for details in records::filter(&call, &["label", "label!", "until"], unused)? {
        let network = call.term.view().networks.get(text(&details, "Id").unwrap_or_default()).cloned();
        if let Some(network) = network
            && delete(&call, &network).await.is_ok()
        {
            deleted.push(network.name.clone());
        }
    }
    Ok(Json(json!({"NetworksDeleted": deleted})).into_response())
}

pub(crate) async fn connect(call: Call, request: Request) -> Result<Response, Failure> {
    let (container, body) = endpoint(&call, request).await?;
    let network = match find(&call).await? {
        Found::Own(network) => network,
        Found::Builtin(details) if details["Name"] == "host" => {
            return Err(Failure::invalid("a container cannot be connected to the network host after its creation"));
        }
        Found::Builtin(details) => {
            return send(&call, text(&details, "Name").unwrap_or_default(), &container, &body).await;
        }
    };
    // The record of such a network would lock the caller out of the container.
    engine::check_permission(&call, &network)?;
    let id = network.id.clone();
    let key = container.key.clone();
    call.term.ask(Command::ConnectNetwork { id: id.clone(), key: key.clone() }).await?;
    let connected = match ensure(&call, &network, &container.agent).await {
        Ok(()) => send(&call, &network.name, &container, &body).await,
        Err(failure) => Err(failure),
    };
    if connected.is_err() && !container.networks.contains(&id) {
        call.term.ask(Command::DisconnectNetwork { id, key }).await?;
    }
    connected
}

pub(crate) async fn disconnect(call: Call, request: Request) -> Result<Response, Failure> {
    let (container, body) = endpoint(&call, request).await?;
    if let Some((id, name)) = container.removed_networks.iter().find(|(_, name)| **name == call.name) {
        return leave(&call, &container, id, name, &body).await;
    }
    match find(&call).await? {
        Found::Builtin(details) => send(&call, text(&details, "Name").unwrap_or_default(), &container, &body).await,
        Found::Own(network) if !container.networks.contains(&network.id) => {
            Err(Failure::internal(format!("container {} is not connected to network {}", container.id, network.name)))
        }
        Found::Own(network) => leave(&call, &container, &network.id, &network.name, &body).await,
    }
}

/// Disconnects the container from the network with this pool id and name.
async fn leave(call: &Call, container: &Container, id: &str, name: &str, body: &Value) -> Result<Response, Failure> {
    let response = send(call, name, container, body).await?;
    if call.is_privileged() || !was_created_with(call, container, name).await? {
        call.term.ask(Command::DisconnectNetwork { id: id.to_owned(), key: container.key.clone() }).await?;
    }
    Ok(response)
}

/// An engine that starts a container without networks connects it to its first one again, by name. So the container
/// still counts as a member. Otherwise it could enter the network of another user who takes that name later.
async fn was_created_with(call: &Call, container: &Container, network: &str) -> Result<bool, Failure> {
    let details = records::inspect(call, &container.agent, &call.path(&["containers", &container.id, "json"])).await?;
    Ok(details.is_some_and(|details| details["HostConfig"]["NetworkMode"] == network))
}

/// The container of a `connect` or `disconnect`, and the body for its engine.
async fn endpoint(call: &Call, request: Request) -> Result<(Arc<Container>, Value), Failure> {
    let mut body = access::connect(&call.caller, &super::body(request).await?)?;
    let view = call.term.view();
    let container = view.container(call.owner().as_str(), text(&body, "Container").unwrap_or_default())?.clone();
    view.ready(&container.agent)?;
    body["Container"] = container.id.as_str().into();
    Ok((container, body))
}

async fn send(call: &Call, network: &str, container: &Container, body: &Value) -> Result<Response, Failure> {
    let path = call.path(&["networks", network, call.action]);
    success(call.term.engines.call(&container.agent, Method::POST, &path, Some(body)).await?)?;
    Ok(StatusCode::OK.into_response())
}

async fn delete(call: &Call, network: &Network) -> Result<(), Failure> {
    if is_used(&call.term.view(), network) {
        let why = format!("error while removing network: network {} has active endpoints", network.name);
        return Err(Failure::conflict(why));
    }
    engine::remove(call, network).await?;
    call.term.ask(Command::RemoveNetwork(network.id.clone())).await?;
    Ok(())
}

enum Found {
    Own(Arc<Network>),
    /// With its description by an engine.
    Builtin(Value),
}

async fn find(call: &Call) -> Result<Found, Failure> {
    let own = call.term.view().network(call.owner().as_str(), &call.name).cloned();
    let could_be_id = call.name.len() >= 12 && call.name.bytes().all(|byte| byte.is_ascii_hexdigit());
    if own.is_err() && (could_be_id || BUILTIN.contains(&call.name.as_str())) {
        let is_meant = |details: &Value| {
            details["Name"] == call.name.as_str() || text(details, "Id").is_some_and(|id| id.starts_with(&call.name))
        };
        if let Some(details) = builtin(call).await.into_iter().find(is_meant) {
            return Ok(Found::Builtin(details));
        }
    }
    Ok(Found::Own(own?))
}

/// The built-in networks of one engine. A caller in a container gets those of its own, because it wants the gateway.
async fn builtin(call: &Call) -> Vec<Value> {
    let Some(agent) = call.inside.clone().or_else(|| engine::first_agent(call)) else { return Vec::new() };
    let paths = BUILTIN.map(|name| call.path(&["networks", name]));
    let found = futures::future::join_all(paths.iter().map(|path| records::inspect(call, &agent, path))).await;
    let without_others = |mut details: Value| {
        details["Containers"] = engine::own_containers(call, &details).into();
        details
    };
    found.into_iter().flatten().flatten().map(without_others).collect()
}

/// Whether one of its containers runs, is being created or started, or waits to start again after a drain.
fn is_used(view: &View, network: &Network) -> bool {
    view.network_users(&network.id)
        .any(|container| container.is_active() || container.id.is_empty() || container.may_resume())
}

fn listed(call: &Call) -> Vec<Listed> {
    let view = call.term.view();
    (view.networks_of(call.owner().as_str()))
        .map(|network| Listed { details: describe(call, network), is_used: is_used(&view, network), is_builtin: false })
        .collect()
}

fn describe(call: &Call, network: &Network) -> Value {
    let body = &network.body;
    let addresses = &network.body["IPAM"];
    json!({
        "Name": network.name,
        "Id": network.id,
        "Created": records::time(network.created_ms),
        "Scope": if network.is_overlay { "swarm" } else { "local" },
        "Driver": text(body, "Driver").unwrap_or("bridge"),
        "EnableIPv6": body["EnableIPv6"] == true,
        "IPAM": {
            "Driver": text(addresses, "Driver").unwrap_or("default"),
            "Options": addresses["Options"],
            "Config": addresses["Config"].as_array().cloned().unwrap_or_default(),
        },
        "Internal": body["Internal"] == true,
        "Attachable": body["Attachable"] == true || network.is_overlay,
        "Ingress": false,
        "ConfigFrom": {"Network": ""},
        "ConfigOnly": false,
        "Containers": {},
        "Options": object(&body["Options"]),
        "Labels": records::shown_labels(call, body, network.agent.as_ref()),
    })
}
