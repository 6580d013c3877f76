//! The images of all engines as one list.

use super::{BUILT_BY, details, find, namespace, visible_names};
use crate::api::{
    Call, Failure,
    records::{success, text},
};
use axum::{
    Json,
    extract::Request,
    http::{HeaderValue, Method, header},
    response::{IntoResponse, Response},
};
use serde_json::Value;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// What older engines list for an image without a tag.
const NO_TAG: &str = "<none>:<none>";

pub(crate) async fn list(mut call: Call, _: Request) -> Result<Response, Failure> {
    let mut filters = call.filters()?;
    // docker-py still sends a name in this old parameter.
    if let Some(pattern) = call.param("filter") {
        filters.entry("reference".to_owned()).or_default().push(pattern.to_owned());
    }
    if let Some((namespace, patterns)) = namespace(&call).zip(filters.get_mut("reference")) {
        patterns.extend(patterns.clone().iter().map(|pattern| namespace.pattern(pattern)));
    }
    call.set_param("filter", None);
    call.set_filters(&filters);
    let (images, unanswered) = merged_and_unanswered(&call).await?;
    let mut response = Json(shown(&call, images)).into_response();
    // The body has no field for warnings.
    let warning = unanswered.first().map(|why| format!("199 - \"images may be missing: {}\"", why.escape_default()));
    response.headers_mut().extend(warning.and_then(|text| Some((header::WARNING, HeaderValue::try_from(text).ok()?))));
    Ok(response)
}

/// The caller's images for `docker system df`.
pub(crate) async fn usage(call: &Call) -> Result<Vec<Value>, Failure> {
    let call = Call { query: Vec::new(), ..call.clone() };
    let mut images = shown(&call, merged(&call).await?);
    // Engines only count these in their own `df`, which reads every volume and container.
    for image in &mut images {
        image["SharedSize"] = (-1).into();
        image["Containers"] = (-1).into();
    }
    Ok(images)
}

/// The number for `docker info`, in which engines include the intermediate images of builds.
pub(crate) async fn count(call: &Call) -> Result<usize, Failure> {
    let call = Call { query: vec![("all".to_owned(), "1".to_owned())], ..call.clone() };
    Ok(shown(&call, merged(&call).await?).len())
}

pub(super) fn tags(image: &Value) -> impl Iterator<Item = &str> {
    let names = image["RepoTags"].as_array().into_iter().flatten().filter_map(Value::as_str);
    // The containerd store also lists the digest by which an image was pulled.
    names.filter(|tag| *tag != NO_TAG && !tag.contains('@'))
}

/// All images that fit the query, newest first, with the names that the engines store. Old copies are left out.
pub(super) async fn merged(call: &Call) -> Result<Vec<Value>, Failure> {
    Ok(merged_and_unanswered(call).await?.0)
}

async fn merged_and_unanswered(call: &Call) -> Result<(Vec<Value>, BTreeSet<String>), Failure> {
    let replies = call.term.engines.all(Method::GET, &call.url(&["images", "json"])).await;
    let mut lists = Vec::new();
    let mut failure = None;
    let unanswered = call.term.unanswered(&replies);
    for (_, reply) in replies {
        match reply.map_err(Failure::from).and_then(success) {
            Ok(Value::Array(list)) => lists.push(list),
            answer => failure = answer.err(),
        }
    }
    if let Some(failure) = failure.filter(|_| lists.is_empty()) {
        return Err(failure);
    }
    let mut images = BTreeMap::new();
    let mut versions = BTreeMap::<String, BTreeSet<String>>::new();
    for image in lists.into_iter().flatten() {
        let id = text(&image, "Id").unwrap_or_default().to_owned();
        for tag in tags(&image) {
            versions.entry(tag.to_owned()).or_default().insert(id.clone());
        }
        // A copy has no digests.
        if image["RepoDigests"].as_array().is_some_and(|all| !all.is_empty()) || !images.contains_key(&id) {
            images.insert(id, image);
        }
    }
    let mut names = BTreeMap::<String, Vec<String>>::new();
    for (tag, ids) in versions {
        let record = || super::tags::record(call, &tag);
        if record().map_or(ids.len() > 1, |record| !ids.iter().all(|id| record.means(id))) {
            // This updates the record. It fails if the current image is away, which only leaves the tag out.
            let _ = find::locate(call, &tag).await;
        }
        // Copies in another image store have other ids, and are listed once.
        let current = record()
            .map(|record| ids.iter().filter(|id| record.means(id)).min_by_key(|id| !record.is_shown_as(id)).cloned());
        for id in ids {
            let is_current = current.as_ref().is_none_or(|current| current.as_ref() == Some(&id));
            names.entry(id).or_default().extend(is_current.then(|| tag.clone()));
        }
    }
    images.retain(|id, image| {
        let Some(names) = names.get(id) else { return true };
        image["RepoTags"] = names.clone().into();
        !names.is_empty()
    });
    let mut images: Vec<Value> = images.into_values().collect();
    images.sort_by_key(|image| Reverse(image["Created"].as_i64()));
    Ok((images, unanswered))
}

/// Keeps what the caller may see, under the caller's names. A private tag hides the shared one of the same name.
fn shown(call: &Call, mut images: Vec<Value>) -> Vec<Value> {
    let Some(namespace) = namespace(call) else { return images };
    let own: BTreeSet<String> = images.iter().flat_map(tags).filter_map(|tag| namespace.own(tag)).collect();
    images.retain_mut(|image| {
        details::hide_others(&namespace, image);
        if tags(image).next().is_none() {
            return image["Labels"][BUILT_BY] == call.owner().as_str();
        }
        let names = visible_names(call, &tags(image).filter(|tag| !own.contains(*tag)).collect());
        let is_visible = !names.is_empty();
        image["RepoTags"] = names.into();
        is_visible
    });
    images
}
