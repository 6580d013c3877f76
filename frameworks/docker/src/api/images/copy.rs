//! Copies an image to the agent that needs it.

use super::{Image, find::locate, is_visible, list, names::Name, shown_name, tags};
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
use std::{
    collections::VecDeque,
    sync::{Mutex, PoisonError},
    time::Duration,
};
use tokio::time::timeout_at;

/// Clients give up on a `create` after 60 seconds.
const CREATE_TIMEOUT: Duration = Duration::from_secs(45);

/// The copies whose ids are remembered. A forgotten one is sent again when it is needed.
const REMEMBERED_MAX: usize = 1024;

/// The latest copies: the id of the original, the agent, and the id there. Only this links a copy without a tag to its
/// original in another image store.
#[derive(Debug, Default)]
pub(crate) struct Copies(Mutex<VecDeque<(String, AgentId, String)>>);

impl Copies {
    fn id(&self, original: &str, agent: &AgentId) -> Option<String> {
        let copies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        copies.iter().find(|(of, at, _)| of == original && at == agent).map(|(.., id)| id.clone())
    }

    fn remember(&self, original: &str, agent: &AgentId, id: &str) {
        let mut copies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        copies.truncate(REMEMBERED_MAX - 1);
        copies.push_front((original.to_owned(), agent.clone(), id.to_owned()));
    }
}

/// The id that the image has at this agent, if the agent has it.
pub(super) fn id_at(call: &Call, image: &Image, agent: &AgentId) -> String {
    let of_a_tag = || {
        let names = list::tags(&image.details).filter(|name| is_visible(call, name));
        let records = names.filter_map(|name| tags::record(call, name));
        records.filter(|record| record.means(&image.id)).find_map(|record| record.id_at(agent).map(str::to_owned))
    };
    let known = image.ids.get(agent).cloned().or_else(|| call.term.copies.id(&image.id, agent)).or_else(of_a_tag);
    known.unwrap_or_else(|| image.id.clone())
}

/// Like [`copy`]. If that takes longer than a client waits for `create`, it goes on.
pub(crate) async fn ensure(call: &Call, image: &Image, agent: &AgentId) -> Result<String, Failure> {
    timeout_at(image.asked_at + CREATE_TIMEOUT, copy(call, image, agent)).await.unwrap_or_else(|_| {
        let name = shown_name(call, &image.name);
        let view = call.term.view();
        Err(Failure::busy(format!("image {name} is on its way to agent {}; ask again", view.hostname(agent))))
    })
}

/// Gives an agent the image. Returns its name there, or its id there if it has no tag or the tag has moved.
pub(super) async fn copy(call: &Call, image: &Image, agent: &AgentId) -> Result<String, Failure> {
    if image.agents.contains(agent) {
        return Ok(image.name.clone());
    }
    let key = format!("image {} {} {agent}", image.stored(), image.id);
    call.term.in_flight.run(key, copy_now(call.clone(), image.clone(), agent.clone())).await.map_err(|failure| {
        let name = shown_name(call, &image.name);
        let view = call.term.view();
        let message = format!("image {name} cannot be copied to agent {}: {failure}", view.hostname(agent));
        records::never_not_found(failure.with_message(message))
    })?;
    Ok(if is_current(call, image) { image.name.clone() } else { id_at(call, image, agent) })
}

fn is_current(call: &Call, image: &Image) -> bool {
    tags::record(call, image.stored()).is_some_and(|tag| tag.means(&image.id))
}

/// The image travels without its tag, so that a slow copy cannot replace a newer image.
async fn copy_now(call: Call, image: Image, agent: AgentId) -> Result<(), Failure> {
    let mut id = id_at(&call, &image, &agent);
    if records::inspect(&call, &agent, &call.path(&["images", &id, "json"])).await?.is_none() {
        id = transfer(&call, &image, &agent).await?;
    }
    call.term.copies.remember(&image.id, &agent, &id);
    if let Some(tag) = &image.tag
        && locate(&call, tag).await?.is_some()
        && is_current(&call, &image)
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
