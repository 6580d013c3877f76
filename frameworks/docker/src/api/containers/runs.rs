//! The three requests of `docker run`. It only gets the exit code after the whole output, as [`docker_relay::runs`] explains.

use super::{lifecycle, pass, pass_watched, user_agent};
use crate::api::{Call, Failure};
use axum::{
    body::{Body, to_bytes},
    extract::Request,
    http::StatusCode,
    response::Response,
};
use docker_relay::runs::Step;
use futures::stream;
use std::convert::Infallible;
use tokio::sync::oneshot;

/// The answer to `wait` only has an exit code and a message.
const ANSWER_BYTES_MAX: usize = 1 << 20;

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
    let (head, body) = response.into_parts();
    let answer = async move {
        let received = to_bytes(body, ANSWER_BYTES_MAX).await.ok();
        Ok::<_, Infallible>(run.answer(received).await)
    };
    Ok(Response::from_parts(head, Body::from_stream(stream::once(answer))))
}

pub(crate) async fn start(call: Call, request: Request) -> Result<Response, Failure> {
    let run = run_key(&call, &request).and_then(|key| call.term.runs.start(&key));
    let started = lifecycle::start(call, request).await;
    if let Some(run) = run
        && !started.as_ref().is_ok_and(has_started)
    {
        run.start_failed();
    }
    started
}

/// The status 304 means that the container was running already.
fn has_started(response: &Response) -> bool {
    response.status().is_success() || response.status() == StatusCode::NOT_MODIFIED
}

/// `None` if the request is not part of a run. The key needs no lookup, because a `start` must find its run even if the
/// container is gone. Docker's commands name the full id in each step.
fn run_key(call: &Call, request: &Request) -> Option<String> {
    Step::of(user_agent(request), call.action, request.uri().query().unwrap_or_default())?;
    Some(format!("{} {}", call.owner(), call.name))
}
