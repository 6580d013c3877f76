//! Removes and prunes volumes.

use super::{PRUNE_FILTERS, anonymous, caches, listed};
use crate::{
    api::{
        Call, Failure,
        containers::temporary,
        records::{self, success, text},
    },
    term::Term,
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_api::{copies, labels};
use docker_front_core::{Command, Volume};
use proto_types::AgentId;
use serde_json::json;

pub(crate) async fn remove(call: Call, _: Request) -> Result<Response, Failure> {
    if let Some((agent, _)) = anonymous::find(&call).await? {
        return anonymous::remove(&call, &agent, &call.name).await.map(|()| StatusCode::NO_CONTENT.into_response());
    }
    match delete_own(&call, &call.name, call.is_privileged()).await {
        Err(failure) if failure.status != StatusCode::NOT_FOUND || !call.flag("force") => Err(failure),
        _ => Ok(StatusCode::NO_CONTENT.into_response()),
    }
}

pub(crate) async fn prune(call: Call, _: Request) -> Result<Response, Failure> {
    let all = call.filters()?.remove("all").unwrap_or_default().iter().any(|value| value == "true" || value == "1");
    // Since version 1.42 of the API, named volumes stay unless the client asks for all.
    let minor = call.version.strip_prefix("/v1.").and_then(|minor| minor.parse().ok());
    let all = all || minor.or(call.term.view().api_version().map(|(_, minor)| minor)).is_some_and(|minor| minor < 42);
    let mut deleted = Vec::new();
    let mut bytes = 0;
    for volume in records::filter(&call, &PRUNE_FILTERS, listed(&call))? {
        let name = text(&volume, "Name").unwrap_or_default();
        // An engine never prunes the folder of a bind mount, so a copy stays if containers have changed it.
        if copies::kind_of(name).is_some() {
            if let Some(size) = caches::remove_if_cache(&call.term, name).await {
                bytes += size;
                deleted.push(name.to_owned());
            }
        } else if (all || records::is_id(name)) && delete_own(&call, name, false).await.is_ok() {
            deleted.push(name.to_owned());
        }
    }
    deleted.extend(anonymous::prune(&call).await?);
    Ok(Json(json!({"VolumesDeleted": deleted, "SpaceReclaimed": bytes})).into_response())
}

async fn delete_own(call: &Call, reference: &str, even_if_unowned: bool) -> Result<(), Failure> {
    let view = call.term.view();
    let found = view.volume(call.owner().as_str(), reference);
    let volume = found.map_err(|missing| view.cannot_tell("volume", reference).unwrap_or(missing))?;
    delete(&call.term, volume, even_if_unowned).await
}

/// Removes the record, and each engine's volume of that name and owner. A volume that was made at the engine has no owner.
/// That of a gone agent is only forgotten.
pub(in crate::api) async fn delete(term: &Term, volume: &Volume, even_if_unowned: bool) -> Result<(), Failure> {
    let view = term.view();
    if let Some(container) = view.volume_user(&volume.name) {
        return Err(Failure::conflict(format!("remove {}: volume is in use - [{}]", volume.name, container.id)));
    }
    view.check_volume_is_located(&volume.name)?;
    let is_there = |agent: &&AgentId| match &volume.agent {
        Some(pinned) if pinned == *agent => !view.gone.contains(pinned),
        Some(_) => volume.earlier_agents.contains(agent.as_str()) && view.ready(agent).is_ok(),
        None => volume.is_shared && view.ready(agent).is_ok(),
    };
    let agents = view.nodes.keys().filter(is_there).collect::<Vec<_>>();
    let path = format!("/volumes/{}", volume.name);
    for agent in agents {
        view.ready(agent)?;
        if copies::kind_of(&volume.name).is_some() {
            temporary::remove_leftover(&term.engines, agent, &volume.name).await?;
        }
        let reply = term.engines.get(agent, &path).await?;
        if reply.status == StatusCode::NOT_FOUND {
            continue;
        }
        let found = &success(reply)?["Labels"];
        let is_same = found[labels::POOL] == view.pool() && found[labels::OWNER] == volume.owner.as_str();
        if is_same || even_if_unowned && found[labels::OWNER].is_null() {
            success(term.engines.call(agent, Method::DELETE, &path, None).await?)?;
        }
    }
    term.ask(Command::RemoveVolume(volume.name.clone())).await?;
    Ok(())
}
