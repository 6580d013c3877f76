//! Finds an image among the engines, and copies it to the agent that needs it.

use super::{BUILT_BY, names::Name, namespace, visible_names};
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
use futures::{StreamExt, stream::FuturesUnordered};
use jiff::Timestamp;
use proto_types::AgentId;
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long an engine may take to say whether it has an image.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the other engines may take once the first one has answered, and the image is found.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(2);
/// Clients give up on a `create` after 60 seconds.
const CREATE_TIMEOUT: Duration = Duration::from_secs(45);

#[derive(Debug, Clone)]
pub(crate) struct Image {
    /// What an engine must be told, after [`ensure`].
    pub(crate) name: String,
    pub(crate) id: String,
    /// An engine's answer to `inspect`.
    pub(crate) details: Value,
    /// The agents that have this version under this name, and at least one.
    pub(crate) agents: Vec<AgentId>,
    /// The entry of `RepoTags` by which it was found. None: it was found by id or digest.
    pub(super) tag: Option<String>,
    asked_at: Instant,
}

/// The agents that serve requests, starting with the one for builds.
pub(super) fn agents(call: &Call) -> Vec<AgentId> {
    let view = call.term.view();
    let mut nodes: Vec<_> = view.engines().collect();
    nodes.sort_by_key(|node| node.joined);
    nodes.into_iter().map(|node| node.id.clone()).collect()
}

/// The image that the caller means: a private one, or else a shared one.
pub(crate) async fn find(call: &Call, reference: &str) -> Result<Image, Failure> {
    let name = Name::parse(reference)?;
    let Some(namespace) = namespace(call) else {
        return locate(call, reference).await?.ok_or_else(|| missing(&name));
    };
    let stored = namespace.stored(&name).to_string();
    let (own, shared) = tokio::join!(locate(call, &stored), locate(call, reference));
    // The longer name can be too long for an engine.
    if let Some(own) = own.or_else(|failure| if failure.status.is_client_error() { Ok(None) } else { Err(failure) })? {
        return Ok(own);
    }
    let is_visible = |image: &Image| match &image.tag {
        Some(tag) => namespace.shown(tag).is_some(),
        None => {
            image.details["RepoTags"].as_array().is_none_or(Vec::is_empty)
                || !visible_names(call, &image.details["RepoTags"]).is_empty()
                || image.details["Config"]["Labels"][BUILT_BY] == call.owner().as_str()
        }
    };
    shared?.filter(is_visible).ok_or_else(|| missing(&name))
}

fn missing(name: &Name) -> Failure {
    let name = if name.digest.is_some() { name.to_string() } else { name.tagged() };
    Failure::not_found(format!("No such image: {name}"))
}

/// Asks all engines for a name as they store it.
pub(super) async fn locate(call: &Call, stored: &str) -> Result<Option<Image>, Failure> {
    let (asked_at, agents, path) = (Instant::now(), agents(call), call.path(&["images", stored, "json"]));
    let tag = Name::parse(stored).ok().filter(|name| name.digest.is_none()).map(|name| name.tagged());
    let mut asked = FuturesUnordered::new();
    for (rank, agent) in agents.iter().enumerate() {
        let answer = records::inspect(call, agent, &path);
        asked.push(async move { (rank, answer.await) });
    }
    let (mut found, mut failure, mut is_missing) = (Vec::new(), None, false);
    let (mut deadline, mut first_has_answered) = (asked_at + ANSWER_TIMEOUT, false);
    while let Ok(Some((rank, answer))) = timeout_at(deadline, asked.next()).await {
        match answer {
            Ok(Some(details)) => found.push((rank, details)),
            Ok(None) => is_missing = true,
            Err(error) => failure = Some(error),
        }
        first_has_answered |= rank == 0;
        if first_has_answered && !found.is_empty() {
            deadline = deadline.min(Instant::now() + OTHERS_TIMEOUT);
        }
    }
    found.sort_by_key(|(rank, _)| *rank);
    let Some(details) = found.iter().map(|(_, details)| details).reduce(current).cloned() else {
        let silent = || Failure::unavailable("no Docker engine answers; see `docker info`");
        return if is_missing { Ok(None) } else { Err(failure.unwrap_or_else(silent)) };
    };
    let id = text(&details, "Id").unwrap_or_default().to_owned();
    let tag = tag.filter(|tag| details["RepoTags"].as_array().is_some_and(|tags| tags.contains(&tag.as_str().into())));
    // A copy has no digest.
    let name = if tag.is_some() { stored.to_owned() } else { id.clone() };
    let holders = found.iter().filter(|(_, other)| other["Id"] == details["Id"]);
    let agents = holders.map(|(rank, _)| agents[*rank].clone()).collect();
    Ok(Some(Image { name, id, details, agents, tag, asked_at }))
}

/// Which of two images of one name counts. Names change at the first agent, so the later agent usually has an old copy.
/// The exception is an image that was made there since: by `commit`, with a constraint, or while the first was away.
fn current<'a>(first: &'a Value, later: &'a Value) -> &'a Value {
    let time = |image: &Value, field| image.pointer(field)?.as_str()?.parse::<Timestamp>().ok();
    let is_newer = ["/Created", "/Metadata/LastTagTime"].iter().all(|field| time(later, *field) > time(first, *field));
    if is_newer { later } else { first }
}

/// Gives an agent the image under its name. If the copy takes longer than a client waits for `create`, it goes on.
pub(crate) async fn ensure(call: &Call, image: &Image, agent: &AgentId) -> Result<(), Failure> {
    timeout_at(image.asked_at + CREATE_TIMEOUT, copy(call, image, agent)).await.unwrap_or_else(|_| {
        let (name, view) = (super::shown_name(call, &image.name), call.term.view());
        Err(Failure::unavailable(format!("image {name} is on its way to agent {}; ask again", view.hostname(agent))))
    })
}

/// Like [`ensure`], without a time limit.
pub(super) async fn copy(call: &Call, image: &Image, agent: &AgentId) -> Result<(), Failure> {
    if image.agents.contains(agent) {
        return Ok(());
    }
    let key = format!("image {} {} {agent}", image.stored(), image.id);
    call.term.in_flight.run(key, copy_now(call.clone(), image.clone(), agent.clone())).await.map_err(|failure| {
        let (name, view) = (super::shown_name(call, &image.name), call.term.view());
        let message = format!("image {name} cannot be copied to agent {}: {failure}", view.hostname(agent));
        records::never_not_found(Failure::new(failure.status, message))
    })
}

async fn copy_now(call: Call, image: Image, agent: AgentId) -> Result<(), Failure> {
    let engines = &call.term.engines;
    // An earlier copy may have ended since the lookup.
    let there = records::inspect(&call, &agent, &call.path(&["images", image.stored(), "json"])).await?;
    if there.is_some_and(|there| there["Id"] == image.id.as_str()) {
        return Ok(());
    }
    let failed = |error: &dyn std::error::Error| Failure::internal(error.to_string());
    let request = |method, path, body| Request::builder().method(method).uri(path).body(body).map_err(|e| failed(&e));
    let save = request(Method::GET, call.path(&["images", image.stored(), "get"]), Body::empty())?;
    let saved = engines.send(&image.agents[0], save).await?;
    if !saved.status().is_success() {
        return success(Reply::read(saved).await.map_err(|error| failed(&error))?).map(drop);
    }
    let load = request(Method::POST, "/images/load?quiet=1".to_owned(), saved.into_body())?;
    let loaded = Reply::read(engines.send(&agent, load).await?).await.map_err(|error| failed(&error))?;
    // An error can also follow a status of 200.
    let messages = success(loaded)?;
    let last = messages.as_str().and_then(|lines| serde_json::from_str(lines.lines().last()?).ok()).unwrap_or(messages);
    text(&last, "error").map_or(Ok(()), |error| Err(Failure::internal(error)))
}

impl Image {
    /// A reference that means only this image. To `save`, a name without a tag means all tags.
    pub(super) fn stored(&self) -> &str {
        self.tag.as_deref().unwrap_or(&self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_later_agent_counts_only_with_an_image_that_was_made_there_since() {
        let time =
            |day: u8| if day == 0 { "0001-01-01T00:00:00Z".to_owned() } else { format!("2026-01-0{day}T00:00:00Z") };
        let image = |(created, tagged)| json!({"Created": time(created), "Metadata": {"LastTagTime": time(tagged)}});
        for (case, first, later, later_counts) in [
            ("rebuilt at the first", (2, 2), (1, 0), false),
            ("the tag was moved back at the first", (1, 3), (2, 2), false),
            ("an older image was loaded at the first", (1, 0), (2, 0), false),
            ("an old copy got another tag", (2, 2), (1, 3), false),
            ("built at the later agent", (1, 1), (2, 2), true),
        ] {
            let (first, later) = (image(first), image(later));
            assert_eq!(current(&first, &later) == &later, later_counts, "{case}");
        }
    }
}
