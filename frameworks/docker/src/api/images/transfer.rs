//! Brings images into the pool and out of it: pull, import, load, commit, push and save.

use super::{
    Image, archive, build_agent,
    copy::{copy, id_at},
    details, find, keep_parameters, list,
    names::{Name, is_private},
    namespace, pass, set_target, tags, upload,
};
use crate::{
    api::{
        Call, Failure,
        records::{object, success, text},
    },
    engines::Reply,
};
use axum::{
    Json,
    body::Body,
    extract::Request,
    http::{HeaderMap, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use docker_front_api::labels;
use docker_front_core::TagChange;
use serde_json::{Value, json};
use std::io;

/// The header with the client's login at a registry.
const REGISTRY_AUTH: &str = "x-registry-auth";

/// Serves `docker pull` and `docker import`.
pub(crate) async fn pull(mut call: Call, request: Request) -> Result<Response, Failure> {
    match call.param("fromImage").map(str::to_owned) {
        _ if call.is_privileged() => {}
        Some(image) => {
            let name = prepare_pull(&mut call, &image)?;
            if let Some(local) = local_image(&call, &name).await? {
                return Box::pin(keep_local(&call, request.into_parts().0.headers, &name, &local)).await;
            }
        }
        None if call.param("fromSrc") == Some("-") => {
            keep_parameters(&mut call, &["fromSrc", "repo", "tag", "message", "changes", "platform"]);
            set_target(&mut call)?;
        }
        None => return Err(Failure::forbidden("fromSrc: an import from a URL needs the permission privileged")),
    }
    pass(&call, &build_agent(&call)?, request, &["images", "create"]).await
}

/// Checks the name in a pull without `privileged`, and makes it the only one that the engine reads.
fn prepare_pull(call: &mut Call, image: &str) -> Result<Name, Failure> {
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
    keep_parameters(call, &["platform"]);
    call.set_param("tag", Some(name.digest.clone().unwrap_or_else(|| name.tag_or_latest().to_owned())));
    call.set_param("fromImage", Some(name.repository.clone()));
    Ok(name)
}

/// The shared image that a pull would replace, unless it came from the registry. Anybody may update such an image, but no
/// other: the caller might control that name at the registry.
async fn local_image(call: &Call, name: &Name) -> Result<Option<Image>, Failure> {
    if name.digest.is_some() {
        return Ok(None);
    }
    let found = find::locate(call, &name.tagged()).await?;
    let record = tags::record(call, &name.tagged());
    let is_in_registry = record.is_some_and(|record| record.image.as_ref().is_some_and(|image| image.is_in_registry));
    Ok(found.filter(|_| !is_in_registry))
}

/// Refuses a pull, unless the registry has the same image. The containerd store does not say that an app has pulled it.
async fn keep_local(call: &Call, headers: HeaderMap, name: &Name, image: &Image) -> Result<Response, Failure> {
    let tag = name.tagged();
    let mut request = Request::new(Body::empty());
    if let Some(login) = headers.get(REGISTRY_AUTH) {
        request.headers_mut().insert(REGISTRY_AUTH, login.clone());
    }
    let request = call.retarget(request, &["distribution", &tag, "json"]);
    let reply = Reply::read(call.term.engines.send(&image.agents[0], request).await?).await;
    let offered = reply.as_ref().ok().and_then(|reply| text(&reply.body["Descriptor"], "digest"));
    if !details::digests(&image.details, name).any(|digest| Some(digest) == offered) {
        return Err(Failure::forbidden(format!(
            "the shared image {tag} did not come from a registry as far as the front knows, so replacing it needs the \
             permission privileged"
        )));
    }
    tags::move_own_tag(call, name, image).await?;
    Ok(Json(json!({"status": format!("Status: Image is up to date for {tag}")})).into_response())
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
    tags::record_change(&call, &TagChange::SetAt(container.agent.clone()), tags::in_parameters(&call)).await?;
    Ok((StatusCode::CREATED, Json(created)).into_response())
}

pub(crate) async fn push(call: Call, request: Request) -> Result<Response, Failure> {
    // An engine only pushes a tag under the name that it stores.
    if !call.is_privileged() {
        let why = "a push from an agent needs the permission privileged; use the socket of `proffer docker connect`";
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
    call.set_param("names", None);
    for image in &images {
        copy(&call, image, &agent).await?;
        let name = image.tag.clone().unwrap_or_else(|| id_at(&call, image, &agent));
        call.query.push(("names".to_owned(), name));
    }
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
        let before = names.len();
        let start = format!("{}:", Name::parse(reference)?);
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
