//! Brings images into the pool and out of it: pull, import, load, commit, push and save.

use super::{
    archive, build_agent,
    copy::copy,
    find, keep_parameters, list,
    names::{Name, is_private},
    namespace, pass, set_target, tags, upload,
};
use crate::api::{
    Call, Failure,
    records::{object, success},
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use docker_front_core::labels;
use serde_json::Value;
use std::io;

/// Serves `docker pull` and `docker import`.
pub(crate) async fn pull(mut call: Call, request: Request) -> Result<Response, Failure> {
    match call.param("fromImage").map(str::to_owned) {
        _ if call.is_privileged() => {}
        Some(image) => check_pull(&mut call, &image).await?,
        None if call.param("fromSrc") == Some("-") => {
            keep_parameters(&mut call, &["fromSrc", "repo", "tag", "message", "changes", "platform"]);
            set_target(&mut call)?;
        }
        None => return Err(Failure::forbidden("fromSrc: an import from a URL needs the permission privileged")),
    }
    pass(&call, &build_agent(&call)?, request, &["images", "create"]).await
}

/// Anybody may update a shared name from its registry, unless its image came from somewhere else: the caller might
/// control that name at the registry.
async fn check_pull(call: &mut Call, image: &str) -> Result<(), Failure> {
    let mut name = Name::parse(image)?;
    if let Some(tag) = call.param("tag") {
        name = Name::parse(&format!("{}{}{tag}", name.repository, if tag.contains(':') { '@' } else { ':' }))?;
    }
    if is_private(&name.repository) {
        return Err(Failure::not_found(format!("No such image: {image}")));
    }
    // When `/grpc` is refused, buildx hides the reason and tries a privileged container of this image.
    if name.repository == "moby/buildkit" {
        return Err(super::build::needs_classic_builder());
    }
    if name.digest.is_none()
        && let Some(found) = find::locate(call, &name.tagged()).await?
        && !find::is_in_registry(&found.details, &name)
    {
        let why = "did not come from a registry, so replacing it needs the permission privileged";
        return Err(Failure::forbidden(format!("the shared image {} {why}", name.tagged())));
    }
    keep_parameters(call, &["platform"]);
    call.set_param("tag", Some(name.digest.clone().unwrap_or_else(|| name.tag_or_latest().to_owned())));
    call.set_param("fromImage", Some(name.repository));
    Ok(())
}

pub(crate) async fn load(call: Call, request: Request) -> Result<Response, Failure> {
    let agent = build_agent(&call)?;
    let Some(namespace) = namespace(&call) else { return pass(&call, &agent, request, &["images", "load"]).await };
    let stored = move |tag: &str| Ok(namespace.stored(&Name::parse(tag).map_err(io::Error::other)?).tagged());
    upload(&call, &agent, request, &["images", "load"], |input, output| archive::rename_images(input, output, stored))
        .await
}

pub(crate) async fn commit(mut call: Call, request: Request) -> Result<Response, Failure> {
    let view = call.term.view();
    let container = view.container(call.owner().as_str(), call.param("container").unwrap_or_default())?;
    view.ready(&container.agent)?;
    let body = crate::api::body(request).await?;
    let config = if body.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(&body) };
    let mut config = object(&config.map_err(|error| Failure::invalid(format!("the body is no JSON: {error}")))?);
    // The image would inherit these, and pass them on to containers that are not the pool's.
    config["Labels"] = object(&config["Labels"]);
    for label in
        [labels::POOL, labels::AGENT, labels::AGENT_ID, labels::OWNER, labels::KEY, labels::TASK, labels::RECORD]
    {
        config["Labels"][label] = "".into();
    }
    keep_parameters(&mut call, &["repo", "tag", "comment", "author", "pause", "changes"]);
    call.set_param("container", Some(container.id.clone()));
    set_target(&mut call)?;
    let reply = call.term.engines.call(&container.agent, Method::POST, &call.url(&["commit"]), Some(&config)).await?;
    let created = success(reply)?;
    tags::record_set(&call, &container.agent, tags::in_parameters(&call)).await?;
    Ok((StatusCode::CREATED, Json(created)).into_response())
}

pub(crate) async fn push(call: Call, request: Request) -> Result<Response, Failure> {
    // An engine only pushes a tag under the name that it stores.
    if !call.is_privileged() {
        let why =
            "a push needs the permission privileged; take the image out with `docker save`, and push it from there";
        return Err(Failure::forbidden(why));
    }
    let reference = call.param("tag").map_or_else(|| call.name.clone(), |tag| format!("{}:{tag}", call.name));
    let agent = match find::locate(&call, &reference).await? {
        Some(image) => image.agents[0].clone(),
        None => build_agent(&call)?,
    };
    match call.param("tag") {
        Some(_) => tags::update(&call, &agent, &reference).await?,
        None => tags::update_engine(&call, &agent).await?,
    }
    pass(&call, &agent, request, &["images", &call.name, "push"]).await
}

pub(crate) async fn save(mut call: Call, request: Request) -> Result<Response, Failure> {
    let mut images = Vec::new();
    for reference in saved_names(&call).await? {
        images.push(find::find(&call, &reference).await?);
    }
    let agent = images.first().ok_or_else(|| Failure::invalid("names: name at least one image"))?.agents[0].clone();
    for image in &images {
        copy(&call, image, &agent).await?;
    }
    call.set_param("names", None);
    call.query.extend(images.iter().map(|image| ("names".to_owned(), image.stored().to_owned())));
    let response = call.term.engines.send(&agent, call.retarget(request, &["images", "get"])).await?;
    let Some(namespace) = namespace(&call).filter(|_| response.status().is_success()) else { return Ok(response) };
    let (mut head, body) = response.into_parts();
    head.headers.remove(header::CONTENT_LENGTH);
    let shown = move |tag: &str| Ok(namespace.own(tag).unwrap_or_else(|| tag.to_owned()));
    let (body, _) = archive::rewrite(body, |input, output| archive::rename_images(input, output, shown))?;
    Ok(Response::from_parts(head, body))
}

/// A name without a tag stands for all its tags.
async fn saved_names(call: &Call) -> Result<Vec<String>, Failure> {
    let images = list::usage(call).await?;
    let in_query = call.query.iter().filter(|(key, _)| key == "names").map(|(_, name)| name);
    let mut names = Vec::new();
    for reference in in_query.chain([&call.name]).filter(|name| !name.is_empty()) {
        let (before, start) = (names.len(), format!("{}:", Name::parse(reference)?));
        names.extend(images.iter().flat_map(list::tags).filter(|tag| tag.starts_with(&start)).map(str::to_owned));
        if names.len() == before {
            names.push(reference.clone());
        }
    }
    Ok(names)
}

/// Asks a registry about an image.
pub(crate) async fn distribution(call: Call, request: Request) -> Result<Response, Failure> {
    pass(&call, &build_agent(&call)?, request, &["distribution", &call.name, "json"]).await
}
