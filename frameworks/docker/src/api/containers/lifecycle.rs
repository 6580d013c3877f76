//! Starts, changes and removes containers, and keeps the core's records and claims in step.

use super::{
    ask_agents, create::has_restart_policy, describe, find, is_limited_to_claim, items, privileged, respond, success,
    text,
};
use crate::{
    api::{self, Call, Failure, networks},
    engines::Reply,
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_core::{Command, Container, access};
use futures::future::try_join_all;
use serde_json::{Value, json};

/// Serves `start` and `restart`. The client's body is dropped: in old versions of the API, it could replace the
/// container's `HostConfig`.
pub(crate) async fn start(mut call: Call, _: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    privileged::check_use(&call, &container).await?;
    // The other parameters restore a checkpoint from a directory of the machine.
    call.query.retain(|(name, _)| ["detachKeys", "t", "signal"].contains(&name.as_str()));
    let started = match claim_and_publish(&call, &container).await {
        Ok(()) if call.action == "restart" => restart(&call, &container).await,
        Ok(()) => post(&call, &container, None).await,
        Err(failure) => {
            if container.auto_remove {
                // An engine does this when a start fails, and `docker run --rm` waits for it. A running container stays.
                let _ = delete(&call, &container, &format!("/containers/{}?v=1", container.id)).await;
            }
            Err(failure)
        }
    };
    if !started.as_ref().is_ok_and(|reply| reply.status.is_success()) {
        // The container may be gone already, and the client needs the engine's message for its exit code.
        let _ = call.term.ask(Command::StartFailed(container.key.clone())).await;
    }
    started.map(respond)
}

async fn restart(call: &Call, container: &Container) -> Result<Reply, Failure> {
    let _keeps_claim = call.term.engines.announce_restart(&container.agent, &container.key.0).await;
    post(call, container, None).await
}

async fn claim_and_publish(call: &Call, container: &Container) -> Result<(), Failure> {
    Box::pin(networks::rejoin(call, container)).await?;
    call.term.ask(Command::Start(container.key.clone())).await?;
    call.term.ports.open(&container.key).await
}

pub(crate) async fn rename(mut call: Call, _: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let name = call.param("name").unwrap_or_default();
    let name = name.strip_prefix('/').unwrap_or(name).to_owned();
    call.set_param("name", Some(name.clone()));
    call.term.ask(Command::Rename { key: container.key.clone(), name }).await?;
    let renamed = post(&call, &container, None).await;
    if !renamed.as_ref().is_ok_and(|reply| reply.status.is_success()) {
        call.term.ask(Command::Rename { key: container.key.clone(), name: container.name.clone() }).await?;
    }
    renamed.map(respond)
}

pub(crate) async fn update(call: Call, request: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let mut body = access::update(&call.caller, &api::body(request).await?)?;
    let bytes = |value: &Value| value.as_u64().filter(|bytes| *bytes > 0);
    container.amounts.check_update(&body)?;
    if is_limited_to_claim(&call) {
        container.amounts.check_limit(&body)?;
    }
    if let (Some(limit), None) = (bytes(&body["Memory"]), bytes(&body["MemoryReservation"])) {
        // The engine refuses a limit below the floor that the front has set.
        if bytes(&describe(&call, &container).await?["HostConfig"]["MemoryReservation"]) > Some(limit) {
            body["MemoryReservation"] = limit.into();
        }
    }
    let reply = post(&call, &container, Some(&body)).await?;
    if reply.status.is_success() && !text(&body["RestartPolicy"]["Name"]).is_empty() {
        let key = container.key.clone();
        let has_restart_policy = has_restart_policy(&body);
        call.term.ask(Command::SetRestartPolicy { key, has_restart_policy }).await?;
    }
    Ok(respond(reply))
}

pub(crate) async fn remove(call: Call, _: Request) -> Result<Response, Failure> {
    if call.flag("link") {
        return remove_link(&call).await;
    }
    let container = find(&call, &call.name)?;
    delete(&call, &container, &call.url(&["containers", &container.id])).await.map(respond)
}

async fn delete(call: &Call, container: &Container, url: &str) -> Result<Reply, Failure> {
    let reply = call.term.engines.call(&container.agent, Method::DELETE, url, None).await?;
    if reply.status.is_success() || reply.status == StatusCode::NOT_FOUND {
        call.term.ask(Command::Removed(container.key.clone())).await?;
    }
    Ok(reply)
}

/// A link has the name `container/alias`.
async fn remove_link(call: &Call) -> Result<Response, Failure> {
    let link = call.name.trim_start_matches('/').split_once('/');
    let (parent, alias) = link.ok_or_else(|| Failure::invalid("name the link as CONTAINER/ALIAS"))?;
    let parent = find(call, parent)?;
    let url = call.url(&["containers", &parent.name, alias]);
    Ok(respond(call.term.engines.call(&parent.agent, Method::DELETE, &url, None).await?))
}

/// Agents that are away keep their containers.
pub(crate) async fn prune(call: Call, _: Request) -> Result<Response, Failure> {
    let mut deleted = Vec::new();
    let mut bytes = 0_u64;
    for reply in ask_agents(&call, Method::POST, "prune").await?.into_iter().filter_map(|(_, reply)| reply) {
        let pruned = success(reply)?;
        deleted.extend(items(&pruned["ContainersDeleted"]).map(|id| text(id).to_owned()));
        bytes = bytes.saturating_add(pruned["SpaceReclaimed"].as_u64().unwrap_or(0));
    }
    let view = call.term.view();
    let known = deleted.iter().filter_map(|id| view.container_by_id(id));
    let forgotten: Vec<_> = known.map(|container| call.term.ask(Command::Removed(container.key.clone()))).collect();
    try_join_all(forgotten).await?;
    Ok(Json(json!({"ContainersDeleted": deleted, "SpaceReclaimed": bytes})).into_response())
}

async fn post(call: &Call, container: &Container, body: Option<&Value>) -> Result<Reply, Failure> {
    let url = call.url(&["containers", &container.id, call.action]);
    Ok(call.term.engines.call(&container.agent, Method::POST, &url, body).await?)
}
