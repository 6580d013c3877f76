//! Gives `docker run` its exit code only after the whole output, as [`docker_relay::runs`] explains.
//!
//! The front does the same, but cannot know whether the output that it has sent has arrived here.

use axum::{
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
};
use docker_relay::runs::{Run, Runs, Step};
use tokio::sync::oneshot;

/// A request that belongs to a run.
pub(super) enum RunRequest {
    /// It has the container's id.
    Attach(String),
    Wait(Run),
    Start(Run),
}

impl RunRequest {
    /// Call this before the request is passed on. `path` has no version.
    pub(super) fn of(runs: &Runs, path: &str, request: &Request<Body>) -> Option<Self> {
        let (container, action) = path.strip_prefix("/containers/")?.rsplit_once('/')?;
        let user_agent = request.headers().get(header::USER_AGENT).filter(|_| request.method() == Method::POST)?;
        match Step::of(user_agent.as_bytes(), action, request.uri().query().unwrap_or_default())? {
            Step::Attach => Some(Self::Attach(container.to_owned())),
            Step::Wait => runs.find(container).map(Self::Wait),
            Step::Start => runs.start(container).map(Self::Start),
        }
    }

    /// Returns the response for the client. `complete` tells how the output of an upgraded connection ends.
    pub(super) fn finish(
        self,
        runs: &Runs,
        response: Response<Body>,
        complete: oneshot::Receiver<()>,
    ) -> Response<Body> {
        let status = response.status();
        match self {
            Self::Attach(container) if status == StatusCode::SWITCHING_PROTOCOLS => runs.attach(&container, complete),
            Self::Wait(run) if status.is_success() => return response.map(|body| run.hold(body)),
            Self::Start(run) => run.on_start(status),
            _ => {}
        }
        response
    }
}
