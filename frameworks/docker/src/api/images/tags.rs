//! Records the tags that requests set, and updates engines that are about to read their own tags.

use super::{
    copy::copy,
    find::{Image, locate, locate_after},
    list,
    names::{Name, is_private},
    namespace,
};
use crate::api::{
    Call, Failure,
    records::{success, text},
};
use axum::http::{Method, StatusCode};
use docker_front_core::{Tag, TagChange};
use futures::{StreamExt, TryStreamExt, stream};
use proto_types::AgentId;
use std::{collections::BTreeMap, sync::Arc};

/// Tags of one engine that are updated at a time.
const UPDATES_MAX: usize = 8;

pub(super) fn record(call: &Call, stored: &str) -> Option<Arc<Tag>> {
    let name = Name::parse(stored).ok().filter(|name| name.digest.is_none())?;
    call.term.view().tags.get(&name.tagged()).cloned()
}

/// The tags that a build, pull, import, commit or `tag` names in its parameters.
pub(super) fn in_parameters(call: &Call) -> Vec<Name> {
    let named = |repository| Name::from_parameters(repository, call.param("tag").unwrap_or_default());
    match call.action {
        "build" => call.query.iter().filter(|(key, _)| key == "t").flat_map(|(_, tag)| Name::parse(tag)).collect(),
        "create" => call.param("fromImage").or(call.param("repo")).into_iter().flat_map(named).collect(),
        "commit" | "tag" => call.param("repo").into_iter().flat_map(named).collect(),
        _ => Vec::new(),
    }
}

/// Records what a request has done with these tags.
pub(super) async fn record_change(call: &Call, change: &TagChange, names: Vec<Name>) -> Result<(), Failure> {
    for name in names {
        if let Some(image) = Box::pin(locate_after(call, &name.tagged(), change)).await? {
            move_own_tag(call, &name, &image).await?;
        }
    }
    Ok(())
}

/// The caller's own tag would hide the shared image of that name which the caller has just pulled.
pub(super) async fn move_own_tag(call: &Call, name: &Name, image: &Image) -> Result<(), Failure> {
    let own = namespace(call).filter(|_| !is_private(&name.repository)).map(|own| own.stored(name));
    if let Some(own) = own
        && exists(call, &own.tagged()).await
    {
        let agent = &image.agents[0];
        set_at_engine(call, agent, &image.id, &own).await?;
        Box::pin(locate_after(call, &own.tagged(), &TagChange::SetAt(agent.clone()))).await?;
    }
    Ok(())
}

/// Whether the tag means an image, also if its engines are away.
pub(super) async fn exists(call: &Call, stored: &str) -> bool {
    let _ = locate(call, stored).await;
    let view = call.term.view();
    record(call, stored).is_some_and(|tag| view.nodes.keys().any(|agent| tag.is_held_by(agent)))
}

pub(super) async fn set_at_engine(call: &Call, agent: &AgentId, id: &str, name: &Name) -> Result<(), Failure> {
    let query = vec![("repo".to_owned(), name.repository.clone()), ("tag".to_owned(), name.tag_or_latest().to_owned())];
    let url = Call { query, ..call.clone() }.url(&["images", id, "tag"]);
    success(call.term.engines.call(agent, Method::POST, &url, None).await?).map(drop)
}

/// Records the changes of an engine's shared tags, and replaces its outdated ones. This is for requests in which the front
/// cannot see the names of images.
pub(super) async fn update_engine(call: &Call, agent: &AgentId) -> Result<(), Failure> {
    let images = success(call.term.engines.get(agent, &call.path(&["images", "json"])).await?)?;
    let view = call.term.view();
    let mut ids: BTreeMap<&str, Option<&str>> = view.tags.keys().map(|name| (name.as_str(), None)).collect();
    for image in images.as_array().into_iter().flatten() {
        ids.extend(list::tags(image).map(|name| (name, text(image, "Id"))));
    }
    ids.retain(|name, id| {
        !is_private(name)
            && view.tags.get(*name).is_none_or(|tag| !tag.has_seen(agent, *id) || tag.is_outdated_at(agent))
    });
    let updates: Vec<_> = ids.into_keys().map(|name| update(call, agent, name)).collect();
    stream::iter(updates).buffer_unordered(UPDATES_MAX).try_collect().await
}

/// Replaces an engine's outdated tag, or removes it if the current image is not available.
pub(super) async fn update(call: &Call, agent: &AgentId, stored: &str) -> Result<(), Failure> {
    let current = locate(call, stored).await;
    if !record(call, stored).is_some_and(|tag| tag.is_outdated_at(agent)) {
        return Ok(());
    }
    // A failed copy must not fail a build that does not use this tag.
    if let Ok(Some(image)) = current
        && copy(call, &image, agent).await.is_ok()
    {
        return Ok(());
    }
    let url = format!("{}?force=1", call.path(&["images", stored]));
    let reply = call.term.engines.call(agent, Method::DELETE, &url, None).await?;
    let _ = locate(call, stored).await;
    if reply.status == StatusCode::NOT_FOUND { Ok(()) } else { success(reply).map(drop) }
}
