//! Says what a copy has at some paths, so that `proffer docker connect` overwrites nothing that a container has written.

use super::copies::{FILE_NAME, named_copy, open_copy, own_volume, paths_in};
use crate::api::{Call, Failure};
use axum::{
    Json,
    body::Body,
    extract::Request,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use docker_front_api::{
    copies::{FILE, FileState, QUICK_PARAMETER, ROOT},
    path_stat::read_path_state,
};
use proto_types::AgentId;
use url::form_urlencoded;

const PATHS_MAX: usize = 1000;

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
    if call.flag(QUICK_PARAMETER) {
        return Err(Failure::not_implemented("the node executor cannot read the volume"));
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
    let unknown = || Failure::busy(format!("the engine answers {} for {path:?} in the copy", response.status()));
    state.map(Some).ok_or_else(unknown)
}
