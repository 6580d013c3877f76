//! Finds an image among the engines. The record of its tag decides which of them have the current one.

use super::{BUILT_BY, details::tagged_image, names::Name, namespace, shown_name, tags, visible_names};
use crate::api::{
    Call, Failure,
    records::{self, text},
};
use axum::http::StatusCode;
use docker_front_core::{Command, Tag, TagChange};
use futures::{StreamExt, stream::FuturesUnordered};
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, timeout_at};

/// How long an engine may take to say whether it has an image.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the other engines may take once the first one has answered, and the image is found.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the engines are asked if other requests keep changing a tag's record.
const ATTEMPTS_MAX: usize = 20;

/// What the engines that answered have under a name, starting with the one for builds.
type Answers = Vec<(AgentId, Option<Value>)>;

#[derive(Debug, Clone)]
pub(crate) struct Image {
    /// What its agents call it.
    pub(crate) name: String,
    /// Its id at the first of its agents.
    pub(crate) id: String,
    /// That engine's answer to `inspect`.
    pub(crate) details: Value,
    /// The agents that have this version under this name, and at least one.
    pub(crate) agents: Vec<AgentId>,
    /// Its id at each of these agents, which depends on the image store.
    pub(super) ids: BTreeMap<AgentId, String>,
    /// The entry of `RepoTags` by which it was found. None: it was found by id or digest.
    pub(super) tag: Option<String>,
    pub(super) asked_at: Instant,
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
    // The containerd store also finds a private name with a digest.
    namespace.shown(reference).ok_or_else(|| missing(&name))?;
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
    Box::pin(locate_after(call, stored, &TagChange::None)).await
}

/// Like [`locate`], and records what this request has done with the tag.
pub(super) async fn locate_after(call: &Call, stored: &str, change: &TagChange) -> Result<Option<Image>, Failure> {
    let asked_at = Instant::now();
    let name = Name::parse(stored).ok().filter(|name| name.digest.is_none());
    for _ in 0..ATTEMPTS_MAX {
        let before = tags::record(call, stored);
        let answers = ask(call, stored, before.as_deref(), change).await?;
        let tagged = |details: &Option<Value>| tagged_image(details.as_ref()?, name.as_ref()?);
        let seen: Vec<_> = answers.iter().map(|(agent, details)| (agent.clone(), tagged(details))).collect();
        let is_tag = before.is_some() || seen.iter().any(|(_, image)| image.is_some());
        let Some(tag) = name.as_ref().filter(|_| is_tag).map(Name::tagged) else {
            return Ok(choose(&answers, None, asked_at));
        };
        let after = Tag::updated(before.as_deref(), &seen, change);
        if before.as_deref() != Some(&after) {
            match call.term.ask(Command::SetTag { name: tag.clone(), before, after: after.clone() }).await {
                Err(failure) if failure.status == StatusCode::CONFLICT => continue,
                answer => drop(answer?),
            }
        }
        return match choose(&answers, Some(&after), asked_at) {
            Some(image) => Ok(Some(Image { name: stored.to_owned(), tag: Some(tag), ..image })),
            None => away(call, &tag, &after).map_or(Ok(None), Err),
        };
    }
    Err(Failure::busy(format!("image {} keeps changing; try again", shown_name(call, stored))))
}

async fn ask(call: &Call, stored: &str, record: Option<&Tag>, change: &TagChange) -> Result<Answers, Failure> {
    let agents = agents(call);
    let path = call.path(&["images", stored, "json"]);
    let mut asked = FuturesUnordered::new();
    for (rank, agent) in agents.iter().enumerate() {
        let answer = records::inspect(call, agent, &path);
        asked.push(async move { (rank, answer.await) });
    }
    let mut answers = Vec::new();
    let mut failure = None;
    let mut is_found = false;
    let mut deadline = Instant::now() + ANSWER_TIMEOUT;
    let mut first_has_answered = false;
    while let Ok(Some((rank, answer))) = timeout_at(deadline, asked.next()).await {
        is_found |= match (change.agent(), &answer) {
            (Some(agent), Ok(_)) => agents[rank] == *agent,
            (_, Ok(Some(_))) => record.is_none_or(|record| record.is_held_by(&agents[rank])),
            _ => false,
        };
        match answer {
            Ok(details) => answers.push((rank, details)),
            Err(error) => failure = Some(error),
        }
        first_has_answered |= rank == 0;
        if first_has_answered && is_found {
            deadline = deadline.min(Instant::now() + OTHERS_TIMEOUT);
        }
    }
    if answers.is_empty() || change.agent().is_some() && !is_found {
        return Err(failure.unwrap_or_else(|| Failure::busy("no Docker engine answers; see `docker info`")));
    }
    answers.sort_by_key(|(rank, _)| *rank);
    Ok(answers.into_iter().map(|(rank, details)| (agents[rank].clone(), details)).collect())
}

/// The image that a tag's record means, or else the first one. It is named by its id, because a copy has no digest.
fn choose(answers: &Answers, record: Option<&Tag>, asked_at: Instant) -> Option<Image> {
    let found = answers.iter().filter_map(|(agent, details)| {
        let details = details.as_ref()?;
        Some((agent, text(details, "Id")?, details))
    });
    let mut found: Vec<_> = found.collect();
    let first = found.first()?.1;
    found.retain(|(_, id, _)| record.map_or(*id == first, |record| record.means(id)));
    found.sort_by_key(|(_, id, _)| record.is_some_and(|record| !record.is_shown_as(id)));
    let &(_, id, details) = found.first()?;
    Some(Image {
        name: id.to_owned(),
        id: id.to_owned(),
        details: details.clone(),
        agents: found.iter().map(|&(agent, ..)| agent.clone()).collect(),
        ids: found.iter().map(|&(agent, id, _)| (agent.clone(), id.to_owned())).collect(),
        tag: None,
        asked_at,
    })
}

/// The refusal for an image whose engines do not answer. One from a registry counts as missing, so clients pull it again.
fn away(call: &Call, tag: &str, record: &Tag) -> Option<Failure> {
    record.image.as_ref().filter(|image| !image.is_in_registry || super::names::is_private(tag))?;
    let view = call.term.view();
    let holder = view.nodes.values().find(|node| record.is_held_by(&node.id))?;
    Some(Failure::busy(format!(
        "image {} is on agent {}, whose engine does not answer; wait for it, or build or load the image again",
        shown_name(call, tag),
        holder.hostname
    )))
}

impl Image {
    /// A reference that means only this image. To `save`, a name without a tag means all tags.
    pub(super) fn stored(&self) -> &str {
        self.tag.as_deref().unwrap_or(&self.id)
    }
}
