//! Copies an image to the agent that needs it.

use super::{Image, find::locate, names::Name, shown_name, tags};
use crate::{
    api::{
        Call, Failure,
        records::{self, success, text},
    },
    engines::Reply,
};
use axum::{
    body::Body,
    http::{Method, Request},
};
use proto_types::AgentId;
use std::time::Duration;
use tokio::time::timeout_at;

/// Clients give up on a `create` after 60 seconds.
const CREATE_TIMEOUT: Duration = Duration::from_secs(45);

/// Like [`copy`]. If that takes longer than a client waits for `create`, it goes on.
pub(crate) async fn ensure(call: &Call, image: &Image, agent: &AgentId) -> Result<String, Failure> {
    timeout_at(image.asked_at + CREATE_TIMEOUT, copy(call, image, agent)).await.unwrap_or_else(|_| {
        let (name, view) = (shown_name(call, &image.name), call.term.view());
        Err(Failure::unavailable(format!("image {name} is on its way to agent {}; ask again", view.hostname(agent))))
    })
}

/// Gives an agent the image. Returns its name there, or its id if the tag has moved meanwhile.
pub(super) async fn copy(call: &Call, image: &Image, agent: &AgentId) -> Result<String, Failure> {
    if image.agents.contains(agent) {
        return Ok(image.name.clone());
    }
    let key = format!("image {} {} {agent}", image.stored(), image.id);
    call.term.in_flight.run(key, copy_now(call.clone(), image.clone(), agent.clone())).await.map_err(|failure| {
        let (name, view) = (shown_name(call, &image.name), call.term.view());
        let message = format!("image {name} cannot be copied to agent {}: {failure}", view.hostname(agent));
        records::never_not_found(Failure::new(failure.status, message))
    })?;
    let is_current = tags::record(call, image.stored()).is_some_and(|tag| tag.means(&image.id));
    Ok(if is_current { image.name.clone() } else { image.id.clone() })
}

/// The image travels without its tag, so that a slow copy cannot replace a newer image.
async fn copy_now(call: Call, image: Image, agent: AgentId) -> Result<(), Failure> {
    let id = match records::inspect(&call, &agent, &call.path(&["images", &image.id, "json"])).await? {
        Some(_) => image.id.clone(),
        None => transfer(&call, &image, &agent).await?,
    };
    if let Some(tag) = &image.tag
        && locate(&call, tag).await?.is_some_and(|current| current.id == image.id)
    {
        tags::set_at_engine(&call, &agent, &id, &Name::parse(tag)?).await?;
        locate(&call, tag).await?;
    }
    Ok(())
}

/// Returns the image's id at the agent, which depends on the engine's image store.
async fn transfer(call: &Call, image: &Image, agent: &AgentId) -> Result<String, Failure> {
    let engines = &call.term.engines;
    let failed = |error: &dyn std::error::Error| Failure::internal(error.to_string());
    let request = |method, path, body| Request::builder().method(method).uri(path).body(body).map_err(|e| failed(&e));
    let save = request(Method::GET, call.path(&["images", &image.id, "get"]), Body::empty())?;
    let saved = engines.send(&image.agents[0], save).await?;
    if !saved.status().is_success() {
        let refusal = Reply::read(saved).await.map_err(|error| failed(&error))?;
        return Err(Failure::new(refusal.status, refusal.message()));
    }
    let load = request(Method::POST, "/images/load?quiet=1".to_owned(), saved.into_body())?;
    let loaded = Reply::read(engines.send(agent, load).await?).await.map_err(|error| failed(&error))?;
    // An error can also follow a status of 200.
    let messages = success(loaded)?;
    let last = messages.as_str().and_then(|lines| serde_json::from_str(lines.lines().last()?).ok()).unwrap_or(messages);
    let id = text(&last, "stream").and_then(|line| line.trim().strip_prefix("Loaded image ID: ")).unwrap_or(&image.id);
    text(&last, "error").map_or_else(|| Ok(id.to_owned()), |error| Err(Failure::internal(error)))
}
