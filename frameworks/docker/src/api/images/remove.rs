//! Removes images from all engines. Callers without `privileged` only remove their own.

use super::{
    BUILT_BY, Image,
    copy::id_at,
    find, list,
    names::{Name, Namespace},
    namespace, tags,
};
use crate::api::{Call, Failure, records::success};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_core::TagChange;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(crate) async fn remove(mut call: Call, _: Request) -> Result<Response, Failure> {
    let Some(namespace) = namespace(&call) else {
        let image = find::locate(&call, &call.name).await.ok().flatten();
        let start = format!("sha256:{}", call.name.trim_start_matches("sha256:"));
        let by_id = image.filter(|image| image.tag.is_none() && image.id.starts_with(&start));
        return Ok(Json(delete_with_copies(&call, &call.name, by_id.as_ref()).await?).into_response());
    };
    let own = namespace.stored(&Name::parse(&call.name)?).to_string();
    if tags::exists(&call, &own).await {
        return Ok(Json(with_own_names(&namespace, delete(&call, &own).await?)).into_response());
    }
    let image = find::find(&call, &call.name).await?;
    let is_meant = |tag: &&str| namespace.own(tag).is_some() && image.tag.as_deref().is_none_or(|named| named == *tag);
    let mut own: Vec<String> = list::tags(&image.details).filter(is_meant).map(str::to_owned).collect();
    let is_own_build = image.details["Config"]["Labels"][BUILT_BY] == call.owner().as_str();
    if is_own_build && list::tags(&image.details).next().is_none() {
        // With force, an engine would also remove tags that others have given the image there.
        call.set_param("force", None);
        own.push(untagged_everywhere(&call, &image.id).await?);
    }
    if own.is_empty() {
        return Err(shared(&call));
    }
    let mut removed = Vec::new();
    for reference in own {
        removed.extend(delete(&call, &reference).await?);
    }
    Ok(Json(with_own_names(&namespace, removed)).into_response())
}

fn shared(call: &Call) -> Failure {
    Failure::forbidden(format!("all users share image {}, so removing it needs the permission privileged", call.name))
}

/// An engine removes an image by its id although it has a tag.
async fn untagged_everywhere(call: &Call, id: &str) -> Result<String, Failure> {
    let replies = call.term.engines.all(Method::GET, &call.path(&["images", id, "json"])).await;
    let is_untagged =
        replies.iter().all(|(_, reply)| reply.as_ref().is_ok_and(|one| list::tags(&one.body).count() == 0));
    if is_untagged { Ok(id.to_owned()) } else { Err(shared(call)) }
}

async fn delete(call: &Call, stored: &str) -> Result<Vec<Value>, Failure> {
    delete_with_copies(call, stored, None).await
}

/// Agents with the current image come last, so that the tag still works if an engine refuses. If `stored` is the id of an
/// image, its copies with other ids go too.
async fn delete_with_copies(call: &Call, stored: &str, by_id: Option<&Image>) -> Result<Vec<Value>, Failure> {
    let mut removed = Vec::new();
    let mut gone = BTreeSet::new();
    let mut is_found = tags::exists(call, stored).await;
    if is_found {
        let tag = Name::parse(stored)?.tagged();
        removed.push(json!({"Untagged": tag}));
        gone.insert(tag);
    }
    let is_held = |tag: &str, agent: &_| tags::record(call, tag).is_some_and(|tag| tag.is_held_by(agent));
    let mut agents = find::agents(call);
    agents.sort_by_cached_key(|agent| !is_held(stored, agent));
    for agent in agents.into_iter().rev() {
        let there = by_id.map_or_else(|| stored.to_owned(), |image| id_at(call, image, &agent));
        let reply = call.term.engines.call(&agent, Method::DELETE, &call.url(&["images", &there]), None).await?;
        if reply.status != StatusCode::NOT_FOUND {
            let entries = success(reply)?.as_array().cloned().unwrap_or_default();
            gone.extend(untagged(&entries).filter(|tag| is_held(tag, &agent)).map(str::to_owned));
            removed.extend(entries);
            is_found = true;
        }
    }
    for tag in gone {
        Box::pin(find::locate_after(call, &tag, &TagChange::Removed)).await?;
    }
    if is_found { Ok(distinct(removed)) } else { Err(Failure::not_found(format!("No such image: {}", call.name))) }
}

fn untagged(entries: &[Value]) -> impl Iterator<Item = &str> {
    entries.iter().filter_map(|entry| entry["Untagged"].as_str())
}

pub(crate) async fn prune(mut call: Call, _: Request) -> Result<Response, Failure> {
    let Some(namespace) = namespace(&call) else {
        return prune_engines(&call, "images", "ImagesDeleted", Vec::new()).await;
    };
    let mut filters = call.filters()?;
    let mut removed = Vec::new();
    call.query.clear();
    if filters.remove("dangling").is_some_and(|values| values.iter().any(|value| value == "false" || value == "0")) {
        if let Some(key) = filters.keys().find(|key| *key != "label") {
            return Err(Failure::invalid(format!("with --all, the filter {key} needs the permission privileged")));
        }
        call.set_filters(&filters);
        let images = list::merged(&call).await?;
        let own: Vec<&str> = images.iter().flat_map(list::tags).filter(|tag| namespace.own(tag).is_some()).collect();
        // An engine keeps the last tag of an image in use, but not the others.
        let view = call.term.view();
        let names = view.containers_of(call.owner().as_str()).flat_map(|one| Name::parse(&one.image));
        let used: Vec<String> = names.map(|name| namespace.stored(&name).tagged()).collect();
        for tag in own {
            if !used.iter().any(|used| used == tag) {
                removed.extend(delete(&call, tag).await.unwrap_or_default());
            }
        }
    }
    filters.entry("label".to_owned()).or_default().push(format!("{BUILT_BY}={}", call.owner()));
    call.set_filters(&filters);
    prune_engines(&call, "images", "ImagesDeleted", with_own_names(&namespace, removed)).await
}

/// Serves `/build/prune` and `/build/cancel`. Both are about BuildKit, which needs `privileged`.
pub(crate) async fn prune_builds(call: Call, request: Request) -> Result<Response, Failure> {
    match (call.action, call.is_privileged()) {
        ("prune", true) => prune_engines(&call, "build", "CachesDeleted", Vec::new()).await,
        ("prune", false) => Ok(Json(json!({"CachesDeleted": [], "SpaceReclaimed": 0})).into_response()),
        (_, true) => super::pass(&call, &super::build_agent(&call)?, request, &["build", call.action]).await,
        (_, false) => Err(super::build::needs_classic_builder()),
    }
}

/// Adds up the reports of the engines, whose lists are in `field`. It fails only if all engines do.
async fn prune_engines(call: &Call, kind: &str, field: &str, mut removed: Vec<Value>) -> Result<Response, Failure> {
    let path = call.url(&[kind, "prune"]);
    let agents = find::agents(call);
    let replies = agents.iter().map(|agent| call.term.engines.call(agent, Method::POST, &path, None));
    let mut bytes = None;
    let mut failure = None;
    for reply in futures::future::join_all(replies).await {
        match reply.map_err(Failure::from).and_then(success) {
            Ok(report) => {
                removed.extend(report[field].as_array().cloned().unwrap_or_default());
                *bytes.get_or_insert(0) += report["SpaceReclaimed"].as_u64().unwrap_or(0);
            }
            Err(error) => failure = Some(error),
        }
    }
    let recorded: BTreeSet<_> = untagged(&removed).filter(|tag| tags::record(call, tag).is_some()).collect();
    for tag in recorded {
        // This drops the record of a tag that no engine has any more.
        let _ = find::locate(call, tag).await;
    }
    match (bytes, failure) {
        (None, Some(failure)) => Err(failure),
        _ => Ok(Json(json!({field: distinct(removed), "SpaceReclaimed": bytes.unwrap_or(0)})).into_response()),
    }
}

fn distinct(mut values: Vec<Value>) -> Vec<Value> {
    let mut seen = std::collections::HashSet::new();
    values.retain(|value| seen.insert(value.to_string()));
    values
}

fn with_own_names(namespace: &Namespace, mut removed: Vec<Value>) -> Vec<Value> {
    for entry in &mut removed {
        if let Some(name) = entry["Untagged"].as_str().and_then(|stored| namespace.own(stored)) {
            entry["Untagged"] = name.into();
        }
    }
    removed
}
