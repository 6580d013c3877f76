//! The three requests of `docker run`. It only gets the exit code after the whole output, as [`docker_relay::runs`] explains.

use super::{lifecycle, pass, pass_watched, user_agent};
use crate::api::{Call, Failure};
use axum::{extract::Request, http::StatusCode, response::Response};
use docker_relay::runs::Step;
use tokio::sync::oneshot;

pub(crate) async fn attach(call: Call, request: Request) -> Result<Response, Failure> {
    let key = run_key(&call, &request);
    let (sender, complete) = oneshot::channel();
    let response = pass_watched(&call, request, sender).await?;
    if let Some(key) = key.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
        call.term.runs.attach(&key, complete);
    }
    Ok(response)
}

/// The head of the answer leaves at once, because the client only starts the container after it.
pub(crate) async fn wait(call: Call, request: Request) -> Result<Response, Failure> {
    let run = run_key(&call, &request).and_then(|key| call.term.runs.find(&key));
    let response = pass(call, request).await?;
    let Some(run) = run.filter(|_| response.status().is_success()) else { return Ok(response) };
    Ok(response.map(|body| run.hold(body)))
}

pub(crate) async fn start(call: Call, request: Request) -> Result<Response, Failure> {
    let run = run_key(&call, &request).and_then(|key| call.term.runs.start(&key));
    let started = lifecycle::start(call, request).await;
    match (run, &started) {
        (Some(run), Ok(response)) => run.on_start(response.status()),
        (Some(run), Err(_)) => run.start_failed(),
        (None, _) => {}
    }
    started
}

/// `None` if the request is not part of a run. The key needs no lookup, because a `start` must find its run even if the
/// container is gone. Docker's commands name the full id in each step.
fn run_key(call: &Call, request: &Request) -> Option<String> {
    Step::of(user_agent(request), call.action, request.uri().query().unwrap_or_default())?;
    Some(format!("{} {}", call.owner(), call.name))
}
