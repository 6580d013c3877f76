//! Lists and inspects containers. The engines describe them, and the front puts in the pool's names and ids.

use super::{ask_agents, away, describe, find, success, text};
use crate::{
    api::{Call, Failure, images},
    options::Names,
};
use axum::{
    Json,
    extract::Request,
    http::Method,
    response::{IntoResponse, Response},
};
use docker_front_api::labels;
use docker_front_core::{Container, View};
use serde_json::{Value, json};
use std::cmp::Reverse;

pub(crate) async fn list(call: Call, _: Request) -> Result<Response, Failure> {
    Ok(Json(listed(&call).await?).into_response())
}

/// The caller's containers that match the query, the newest first.
pub(crate) async fn listed(call: &Call) -> Result<Vec<Value>, Failure> {
    let view = call.term.view();
    let mut call = call.clone();
    let owner = call.owner().to_string();
    let limit = match call.param("limit").map(str::parse::<i64>) {
        Some(Err(_)) => return Err(Failure::invalid("limit must be a whole number")),
        limit => limit.and_then(|limit| usize::try_from(limit.ok()?).ok()).filter(|limit| *limit > 0),
    };
    // An engine only knows its own containers, so it cannot compare with those of others.
    let mut filters = call.filters()?;
    let mut bound = |name: &str| -> Result<Option<u64>, Failure> {
        let reference = filters.remove(name).and_then(|mut references| references.pop());
        Ok(reference.map(|one| view.container(&owner, &one).map(|found| found.created_ms)).transpose()?)
    };
    let since = bound("since")?;
    let before = bound("before")?;
    if limit.is_some() {
        call.set_param("all", Some("1".to_owned()));
        call.set_param("limit", limit.filter(|_| before.is_none()).map(|limit| limit.to_string()));
    }
    for network in filters.get_mut("network").into_iter().flatten() {
        if let Ok(found) = view.network(&owner, network) {
            network.clone_from(&found.name);
        }
    }
    if let Some(ancestors) = filters.get_mut("ancestor") {
        let stored: Vec<String> = ancestors.iter().flat_map(|image| images::engine_names(&call, image)).collect();
        ancestors.extend(stored);
    }
    call.set_filters(&filters);

    let mut found = merged(&call, &view).await?;
    found.retain(|(created, _)| since.is_none_or(|since| *created > since) && before.is_none_or(|end| *created < end));
    found.sort_by_key(|(created, _)| Reverse(*created));
    Ok(found.into_iter().take(limit.unwrap_or(usize::MAX)).map(|(_, entry)| entry).collect())
}

/// The entries of all agents, with their times of creation.
async fn merged(call: &Call, view: &View) -> Result<Vec<(u64, Value)>, Failure> {
    let owner = call.owner().as_str();
    let mut found = Vec::new();
    for (agent, reply) in ask_agents(call, Method::GET, "json").await? {
        let entries = match reply.map(success).transpose()? {
            Some(Value::Array(entries)) => entries,
            _ => away::listed(call, view, &agent)?,
        };
        for mut entry in entries {
            let container = view.container_by_id(text(&entry["Id"])).filter(|container| container.owner == owner);
            let Some(container) = container else { continue };
            entry["ImageID"] = images::shown_id(call, text(&entry["Image"]), text(&entry["ImageID"])).into();
            images::hide_others(call, &mut entry);
            adapt_config(call, view, container, &mut entry);
            adapt_networks(view, container, &mut entry);
            if container.needs_rename {
                entry["Names"] = json!([format!("/{}", container.name)]);
            }
            if matches!(call.term.names, Names::Agent) {
                for name in entry["Names"].as_array_mut().into_iter().flatten() {
                    *name = format!("/{}{}", view.hostname(&agent), text(name)).into();
                }
            }
            found.push((container.created_ms, entry));
        }
    }
    Ok(found)
}

pub(crate) async fn inspect(call: Call, _: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let mut described = describe(&call, &container).await?;
    if !described["Config"].is_object() {
        return Err(Failure::internal(format!("the engine's description of {} has no Config", container.name)));
    }
    let view = call.term.view();
    described["Image"] = images::shown_id(&call, text(&described["Config"]["Image"]), text(&described["Image"])).into();
    images::hide_others(&call, &mut described);
    adapt_config(&call, &view, &container, &mut described["Config"]);
    adapt_networks(&view, &container, &mut described);
    if !call.is_privileged() {
        hide_defaults(&mut described["HostConfig"]);
    }
    if container.needs_rename {
        described["Name"] = format!("/{}", container.name).into();
    }
    described["Node"] = json!({"ID": container.agent.as_str(), "Name": view.hostname(&container.agent)});
    Ok(Json(described).into_response())
}

/// The engine fills in these fields, and a caller who sends them back in a new container would need `privileged`.
fn hide_defaults(host_config: &mut Value) {
    for field in ["MaskedPaths", "ReadonlyPaths"] {
        host_config[field] = Value::Null;
    }
    host_config["Runtime"] = "".into();
    if host_config["CgroupnsMode"] == "host" {
        host_config["CgroupnsMode"] = "".into();
    }
}

/// Changes an object with `Image` and `Labels`.
fn adapt_config(call: &Call, view: &View, container: &Container, config: &mut Value) {
    config["Image"] = images::shown_name(call, text(&config["Image"])).into();
    if let Some(Value::Object(shown)) = config.get_mut("Labels") {
        shown.remove(labels::RECORD);
        shown.insert(labels::AGENT.to_owned(), view.hostname(&container.agent).into());
    }
}

/// Compose replaces a container whose networks have other ids than it expects.
fn adapt_networks(view: &View, container: &Container, described: &mut Value) {
    let endpoints = described.pointer_mut("/NetworkSettings/Networks").and_then(Value::as_object_mut);
    for (name, endpoint) in endpoints.into_iter().flatten() {
        let network = view.network_by_name(name).filter(|network| network.owner == container.owner);
        if let (Some(network), Value::Object(endpoint)) = (network, endpoint) {
            endpoint.insert("NetworkID".to_owned(), network.id.clone().into());
        }
    }
}
