//! The volumes that engines make for containers. They have the owner's labels, but no record.

use super::PRUNE_FILTERS;
use crate::{
    api::{
        Call, Failure,
        records::{self, Listed, success, text},
    },
    engines::{Error, Reply},
};
use axum::http::Method;
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeSet, time::Duration};

/// Compose lists volumes for every command, and needs only the named ones. So an engine that hangs gets little time.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The filter `{"dangling":["true"]}`.
const UNUSED: &str = "/volumes?filters=%7B%22dangling%22%3A%5B%22true%22%5D%7D";

fn is_anonymous(call: &Call, name: &str) -> bool {
    records::is_id(name) && !call.term.view().volumes.contains_key(name)
}

/// The caller's in these lists, each once although agents may share an engine.
fn own(call: &Call, lists: Vec<(AgentId, Result<Reply, Error>)>) -> Vec<(AgentId, Value)> {
    let mut found = Vec::new();
    let mut names = BTreeSet::new();
    for (agent, reply) in lists {
        let Ok(reply) = reply else { continue };
        for volume in reply.body["Volumes"].as_array().into_iter().flatten().filter(|one| records::is_own(call, one)) {
            if text(volume, "Name").is_some_and(|name| is_anonymous(call, name) && names.insert(name.to_owned())) {
                found.push((agent.clone(), volume.clone()));
            }
        }
    }
    found
}

/// Also returns a warning for each engine that has not answered.
pub(super) async fn all(call: &Call) -> (Vec<Listed>, BTreeSet<String>) {
    let ask = |path| call.term.engines.all_within(LIST_TIMEOUT, Method::GET, path);
    let (all, unused) = tokio::join!(ask("/volumes"), ask(UNUSED));
    let errors = [&all, &unused].into_iter().flat_map(|replies| call.term.unanswered(replies));
    let warnings = errors.map(|error| format!("anonymous volumes may be missing: {error}")).collect();
    let all = own(call, all);
    let unused = own(call, unused);
    let unused: BTreeSet<_> = unused.iter().map(|(_, volume)| text(volume, "Name")).collect();
    let listed =
        |details: Value| Listed { is_used: !unused.contains(&text(&details, "Name")), is_builtin: false, details };
    (all.into_iter().map(|(_, details)| listed(details)).collect(), warnings)
}

/// The one that the request's path names. It fails if an engine that could have it does not answer.
pub(super) async fn find(call: &Call) -> Result<Option<(AgentId, Value)>, Failure> {
    if !is_anonymous(call, &call.name) {
        return Ok(None);
    }
    let replies = call.term.engines.all(Method::GET, &call.path(&["volumes", &call.name])).await;
    let unanswered = call.term.unanswered(&replies);
    let mut found = replies.into_iter().filter_map(|(agent, reply)| Some((agent, reply.ok()?.body)));
    match (found.find(|(_, details)| records::is_own(call, details)), unanswered.first()) {
        (None, Some(why)) => Err(Failure::busy(format!("cannot tell whether volume {} exists: {why}", call.name))),
        (found, _) => Ok(found),
    }
}

/// An engine refuses a volume in use.
pub(super) async fn remove(call: &Call, agent: &AgentId, name: &str) -> Result<(), Failure> {
    success(call.term.engines.call(agent, Method::DELETE, &call.path(&["volumes", name]), None).await?).map(drop)
}

pub(super) async fn prune(call: &Call) -> Result<Vec<String>, Failure> {
    let mut deleted = Vec::new();
    for (agent, details) in own(call, call.term.engines.all(Method::GET, UNUSED).await) {
        let listed = vec![Listed { details, is_used: false, is_builtin: false }];
        for volume in records::filter(call, &PRUNE_FILTERS, listed)? {
            let name = text(&volume, "Name").unwrap_or_default();
            deleted.extend(remove(call, &agent, name).await.is_ok().then(|| name.to_owned()));
        }
    }
    Ok(deleted)
}
