//! Images. Pulls, builds and loads go to one agent, and other agents get a copy when a container needs it.

pub(super) mod archive;
mod build;
mod build_claim;
mod copy;
mod details;
mod dockerfile;
mod find;
mod list;
mod names;
mod progress;
mod remove;
mod tags;
mod transfer;

pub(crate) use build::{build, buildkit};
pub(crate) use build_claim::BuildKitClaims;
pub(crate) use copy::{Copies, ensure};
pub(crate) use find::{Image, find};
pub(crate) use list::{count, list, usage};
pub(crate) use remove::{prune, prune_builds, remove};
pub(crate) use transfer::{commit, distribution, load, pull, push, save};

use super::{Call, Failure, records::success};
use axum::{
    Json,
    body::Body,
    extract::Request,
    http::{HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use docker_front_core::{Conditions, TagChange};
use futures::TryStreamExt;
use names::{InvalidName, Name, Namespace};
use proto_types::AgentId;
use serde_json::Value;
use std::io::{self, Read, Write};

/// The label with the user who built an image without `privileged`. It lets that user prune old builds.
const BUILT_BY: &str = "proffer.built-by";

impl From<InvalidName> for Failure {
    fn from(invalid: InvalidName) -> Self {
        Self::invalid(invalid.to_string())
    }
}

/// Where the caller's tags are stored. None: the caller uses the engines' names as they are.
fn namespace(call: &Call) -> Option<Namespace> {
    (!call.is_privileged()).then(|| Namespace::of(call.owner().as_str()))
}

/// Whether this name means a private image to its owner at the front.
pub(super) fn is_own_tag(view: &docker_front_core::View, owner: &str, name: &str) -> bool {
    let Some(name) = Name::parse(name).ok().filter(|name| name.digest.is_none()) else { return false };
    view.tags.get(&Namespace::of(owner).stored(&name).tagged()).is_some_and(|tag| tag.image.is_some())
}

/// What the caller calls an image that an engine has named.
pub(crate) fn shown_name(call: &Call, stored: &str) -> String {
    Namespace::of(call.owner().as_str())
        .own(stored)
        .filter(|_| !call.is_privileged())
        .unwrap_or_else(|| stored.to_owned())
}

/// The id that clients know for the image that an engine has under this name and id.
pub(crate) fn shown_id(call: &Call, stored: &str, id: &str) -> String {
    let record = tags::record(call, stored).filter(|record| record.means(id));
    record.and_then(|record| Some(record.image.as_ref()?.id.clone())).unwrap_or_else(|| id.to_owned())
}

/// Removes other users' names of an image from the digests and descriptors of an image or container.
pub(crate) fn hide_others(call: &Call, described: &mut Value) {
    if let Some(namespace) = namespace(call) {
        details::hide_others(&namespace, described);
    }
}

/// Whether the caller may see this name of an engine's.
pub(crate) fn is_visible(call: &Call, stored: &str) -> bool {
    namespace(call).is_none_or(|namespace| namespace.shown(stored).is_some())
}

/// The names under which engines may store what the caller means by a reference.
pub(crate) fn engine_names(call: &Call, reference: &str) -> Vec<String> {
    let private = namespace(call).zip(Name::parse(reference).ok()).map(|(own, name)| own.stored(&name).to_string());
    private.into_iter().chain(is_visible(call, reference).then(|| reference.to_owned())).collect()
}

fn visible_names(call: &Call, stored: &Value) -> Vec<String> {
    let stored = stored.as_array().into_iter().flatten().filter_map(Value::as_str);
    let mut names: Vec<_> = stored.filter(|name| is_visible(call, name)).map(|name| shown_name(call, name)).collect();
    names.sort();
    names.dedup();
    names
}

pub(crate) async fn inspect(call: Call, _: Request) -> Result<Response, Failure> {
    let Image { mut details, .. } = find(&call, &call.name).await?;
    details["RepoTags"] = visible_names(&call, &details["RepoTags"]).into();
    hide_others(&call, &mut details);
    Ok(Json(details).into_response())
}

pub(crate) async fn history(call: Call, _: Request) -> Result<Response, Failure> {
    let image = find(&call, &call.name).await?;
    let mut steps =
        success(call.term.engines.get(&image.agents[0], &call.url(&["images", &image.id, "history"])).await?)?;
    for step in steps.as_array_mut().into_iter().flatten() {
        step["Tags"] = visible_names(&call, &step["Tags"]).into();
    }
    Ok(Json(steps).into_response())
}

pub(crate) async fn tag(mut call: Call, _: Request) -> Result<Response, Failure> {
    call.param("repo").ok_or_else(|| Failure::invalid("repo: the new name is missing"))?;
    set_target(&mut call)?;
    let image = find(&call, &call.name).await?;
    let agent = build_agent(&call)?;
    copy::copy(&call, &image, &agent).await?;
    let id = copy::id_at(&call, &image, &agent);
    // If the copy has another id, the tag is set at the original too, so that both tags show the same id.
    let original = (id != image.id).then_some((&image.agents[0], &image.id));
    for (agent, id) in [(&agent, &id)].into_iter().chain(original) {
        success(call.term.engines.call(agent, Method::POST, &call.url(&["images", id, "tag"]), None).await?)?;
        tags::record_change(&call, &TagChange::SetAt(agent.clone()), tags::in_parameters(&call)).await?;
    }
    Ok(StatusCode::CREATED.into_response())
}

fn build_agent(call: &Call) -> Result<AgentId, Failure> {
    Ok(call.term.view().build_agent(&Conditions::default())?.id.clone())
}

fn keep_parameters(call: &mut Call, names: &[&str]) {
    call.query.retain(|(name, _)| names.contains(&name.as_str()));
}

/// Makes the new name in the parameters `repo` and `tag` a private one, unless the caller has `privileged`.
fn set_target(call: &mut Call) -> Result<(), Failure> {
    let Some(namespace) = namespace(call) else { return Ok(()) };
    let name = call.param("repo").map(|repo| Name::from_parameters(repo, call.param("tag").unwrap_or_default()));
    let stored = name.transpose()?.map(|name| namespace.stored(&name));
    call.set_param("tag", stored.as_ref().map(|name| name.tag_or_latest().to_owned()));
    call.set_param("repo", stored.map(|name| name.repository));
    Ok(())
}

/// Passes a request on, and records what it does with tags. Private names in the engine's messages lose their prefix.
async fn pass(call: &Call, agent: &AgentId, request: Request, path: &[&str]) -> Result<Response, Failure> {
    let mut response = call.term.engines.pass(agent, call.retarget(request, path)).await?;
    if response.status().is_success() && ["build", "create", "load", "push"].contains(&call.action) {
        response = progress::recording(call, agent, response);
    }
    let Some(namespace) = namespace(call) else { return Ok(response) };
    response.headers_mut().remove(header::CONTENT_LENGTH);
    // An engine sends each message at once. In a message that arrives in pieces, the prefix may stay.
    let shorten = move |chunk: bytes::Bytes| match str::from_utf8(&chunk) {
        Ok(text) => text.replace(namespace.prefix(), "").into(),
        Err(_) => chunk.clone(),
    };
    Ok(response.map(|body| Body::from_stream(body.into_data_stream().map_ok(shorten))))
}

/// Like [`pass`], with a change to the archive in the request.
async fn upload(
    call: &Call,
    agent: &AgentId,
    request: Request,
    path: &[&str],
    change: impl FnOnce(&mut dyn Read, &mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Result<Response, Failure> {
    let (mut head, body) = request.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    head.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-tar"));
    let (body, mut failed) = archive::rewrite(body, change)?;
    let response = pass(call, agent, Request::from_parts(head, body), path).await;
    match failed.try_recv() {
        Ok(error) => Err(error
            .downcast()
            .unwrap_or_else(|error| Failure::invalid(format!("the archive is no valid tar or tar.gz file: {error}")))),
        Err(_) => response,
    }
}
