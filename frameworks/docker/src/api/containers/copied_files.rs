//! Says what a copy has at some paths, so that `proffer docker connect` overwrites nothing that a container has written.

use super::copies::{FILE_NAME, named_copy, open_copy, own_volume, paths_in};
use crate::api::{Call, Failure};
use axum::{
    Json,
    body::Body,
    extract::Request,
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use docker_front_core::copies::{FILE, FileState, ROOT};
use proto_types::AgentId;
use serde_json::Value;
use url::form_urlencoded;

const PATHS_MAX: usize = 1000;
/// The bit for a directory in the modes of Docker's API.
const DIRECTORY_MODE: u64 = 1 << 31;

/// The body lists paths in the copy that the parameter `volume` names. The answer has a [`FileState`] or null for each.
///
/// A node executor without root, or of 0.4, cannot look at the files. The engine then needs a request for each, which the
/// parameter `quick` declines with 501.
pub(crate) async fn describe_copied(call: Call, request: Request) -> Result<Response, Failure> {
    let (container, kind, name) = named_copy(&call).await?;
    let agent = &container.agent;
    let mut paths = paths_in(request).await?;
    if paths.len() > PATHS_MAX {
        return Err(Failure::invalid(format!("a request has at most {PATHS_MAX} paths")));
    }
    if kind == FILE {
        paths.fill(FILE_NAME.to_owned());
    }
    own_volume(&call, agent, name).await?;
    if let Some(states) = call.term.engines.describe_files(agent, name, &paths).await {
        return Ok(Json(states).into_response());
    }
    if call.flag("quick") {
        return Err(Failure::new(StatusCode::NOT_IMPLEMENTED, "the node executor cannot read the volume"));
    }
    let through = open_copy(&call, &container, name).await?;
    let mut states = Vec::new();
    for path in &paths {
        states.push(ask_engine(&call, agent, &through.id, path).await?);
    }
    through.remove().await;
    Ok(Json(states).into_response())
}

async fn ask_engine(call: &Call, agent: &AgentId, container: &str, path: &str) -> Result<Option<FileState>, Failure> {
    let query =
        form_urlencoded::Serializer::new(String::new()).append_pair("path", &format!("/{ROOT}/{path}")).finish();
    let request = Request::head(format!("/containers/{container}/archive?{query}")).body(Body::empty());
    let response = call.term.engines.send(agent, request.map_err(|error| Failure::invalid(error.to_string()))?).await?;
    if response.status() == StatusCode::NOT_FOUND {
        return Ok(None);
    }
    let state = read_path_state(response.headers());
    let unknown = || Failure::unavailable(format!("the engine answers {} for {path:?} in the copy", response.status()));
    state.map(Some).ok_or_else(unknown)
}

/// What the engine's answer to `HEAD /containers/ID/archive` says about a path.
#[must_use]
pub fn read_path_state(headers: &HeaderMap) -> Option<FileState> {
    let header = headers.get("x-docker-container-path-stat")?;
    let found: Value = serde_json::from_slice(&STANDARD.decode(header).ok()?).ok()?;
    let time: jiff::Timestamp = found["mtime"].as_str()?.parse().ok()?;
    Some(FileState {
        is_directory: found["mode"].as_u64()? & DIRECTORY_MODE != 0,
        size: found["size"].as_u64()?,
        seconds: time.as_second(),
        nanoseconds: time.subsec_nanosecond().into(),
    })
}
