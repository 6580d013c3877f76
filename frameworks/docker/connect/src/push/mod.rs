//! Pushes a user's own image from this machine.
//!
//! An engine only pushes an image under the name that it stores. For the time of the push, that name would replace an
//! image that other users run.

mod image;
mod registry;

use super::front::{Front, Refusal};
use anyhow::{Context, Result, ensure};
use axum::{
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use docker_front_api::image_name::Name;
use futures::{StreamExt, TryStreamExt};
use image::Image;
use registry::Registry;
use reqwest::Url;
use serde_json::{Value, json};
use std::convert::Infallible;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::StreamReader;

/// Answers as an engine does, with a stream of messages. `name` is the image's part of the request's path.
pub(super) fn answer(mut front: Front, name: &str, request: &Request<Body>) -> Result<Response<Body>> {
    let url = Url::parse(&format!("http://docker/?name={name}&{}", request.uri().query().unwrap_or_default()))?;
    let parameter = |wanted| {
        url.query_pairs().find(|(key, value)| key == wanted && !value.is_empty()).map(|(_, value)| value.into_owned())
    };
    let name = Name::from_parameters(&parameter("name").unwrap_or_default(), &parameter("tag").unwrap_or_default());
    let name = name.map_err(|invalid| Refusal::new(StatusCode::BAD_REQUEST, invalid.to_string()))?;
    let login = request.headers().get("x-registry-auth").and_then(|login| login.to_str().ok());
    let login = login.and_then(|login| URL_SAFE_NO_PAD.decode(login.trim_end_matches('=')).ok());
    let login: Value = login.and_then(|login| serde_json::from_slice(&login).ok()).unwrap_or_default();

    let (messages, received) = mpsc::channel(16);
    tokio::spawn(async move {
        tokio::select! {
            () = messages.closed() => {}
            pushed = Box::pin(push(&mut front, &name, login, &messages)) => if let Err(error) = pushed {
                let why = proffer_client::exit::chain(&*error);
                let _ = messages.send(json!({"errorDetail": {"message": why}, "error": why})).await;
            }
        }
    });
    let lines = ReceiverStream::new(received).map(|message: Value| Ok::<_, Infallible>(format!("{message}\r\n")));
    Ok(Response::builder().header(header::CONTENT_TYPE, "application/json").body(Body::from_stream(lines))?)
}

async fn push(front: &mut Front, name: &Name, login: Value, messages: &mpsc::Sender<Value>) -> Result<()> {
    let repository = &name.repository;
    let tags = match &name.tag {
        Some(tag) => vec![tag.clone()],
        None => tags_of(front, repository).await?,
    };
    ensure!(!tags.is_empty(), "An image does not exist locally with the tag: {repository}");
    messages.send(json!({"status": format!("The push refers to repository [{repository}]")})).await?;
    let mut registry = Registry::open(name, login, &front.get("/info").await?["RegistryConfig"]).await?;
    for tag in tags {
        let image = fetch(front, &format!("{repository}:{tag}")).await?;
        for blob in image.layers.iter().chain([&image.config]) {
            let status = if registry.upload(blob).await? { "Pushed" } else { "Layer already exists" };
            messages
                .send(json!({"status": status, "id": &blob.digest["sha256:".len()..][..12], "progressDetail": {}}))
                .await?;
        }
        let manifest = image.manifest().to_string();
        let digest = format!("sha256:{}", proffer_client::secrets::hash(&manifest));
        let size = manifest.len();
        registry.set_tag(&tag, image::MANIFEST, manifest).await?;
        messages.send(json!({"status": format!("{tag}: digest: {digest} size: {size}")})).await?;
        messages.send(json!({"progressDetail": {}, "aux": {"Tag": tag, "Digest": digest, "Size": size}})).await?;
    }
    Ok(())
}

async fn tags_of(front: &mut Front, repository: &str) -> Result<Vec<String>> {
    let images = front.get("/images/json").await?;
    let names = images.as_array().into_iter().flatten().filter_map(|image| image["RepoTags"].as_array()).flatten();
    let names = names.filter_map(|name| Name::parse(name.as_str()?).ok());
    Ok(names.filter(|name| name.repository == repository).filter_map(|name| name.tag).collect())
}

async fn fetch(front: &mut Front, name: &str) -> Result<Image> {
    let saved = front.ask(Method::GET, &format!("/images/{name}/get"), Body::empty()).await?;
    let mut saved = StreamReader::new(saved.into_body().into_data_stream().map_err(std::io::Error::other));
    let mut file = tokio::fs::File::from(tempfile::tempfile()?);
    tokio::io::copy(&mut saved, &mut file)
        .await
        .with_context(|| format!("cannot fetch {name} into a temporary file"))?;
    let file = file.into_std().await;
    tokio::task::spawn_blocking(move || Image::unpack(file)).await?
}
