//! Passes a client's requests on to the front. It takes part in those that need this machine: copies of files, and pushes.

use super::{
    copies::{Copies, Start},
    exec_warnings::ExecWarnings,
    front::{Front, Refusal},
    push,
    runs::RunRequest,
};
use anyhow::Result;
use axum::{
    Json,
    body::Body,
    http::{Method, Request, Response, StatusCode},
    response::IntoResponse,
};
use docker_front_api::error::ErrorBody;
use docker_relay::{Expected, relay, runs::Runs};
use hyper::{
    body::{Bytes, Frame, Incoming, SizeHint},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use std::{
    convert::Infallible,
    io,
    os::fd::{AsFd, OwnedFd},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt,
    net::UnixStream,
    sync::{Mutex, oneshot},
    task::JoinSet,
    time::timeout,
};

/// How long a client may go on sending after the last answer.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(60);

/// What all connections of a socket have in common.
pub(super) struct Shared {
    pub(super) copies: Arc<Copies>,
    pub(super) warnings: ExecWarnings,
    pub(super) runs: Runs,
}

/// Serves one connection of a client.
pub(super) async fn serve(client: UnixStream, front: Front, shared: Arc<Shared>) {
    // An upgraded connection ends with this task, so that closing the socket ends all of them.
    let state = Arc::new(Mutex::new((front, JoinSet::new())));
    let service = service_fn(|request: Request<Incoming>| {
        let state = Arc::clone(&state);
        let shared = Arc::clone(&shared);
        async move {
            let (front, upgraded) = &mut *state.lock().await;
            Ok::<_, Infallible>(answer(front, &shared, upgraded, request.map(Body::new)).await)
        }
    });
    let duplicate = client.as_fd().try_clone_to_owned();
    let _ = http1::Builder::new().serve_connection(TokioIo::new(client), service).with_upgrades().await;
    let upgraded = &mut state.lock().await.1;
    if let Some(client) = duplicate.ok().filter(|_| upgraded.is_empty()) {
        let _ = timeout(DISCARD_TIMEOUT, discard_rest(client)).await;
    }
    upgraded.join_next().await;
}

/// Reads what is left of a refused upload. Docker's client would report a failed write instead of the refusal.
async fn discard_rest(client: OwnedFd) -> io::Result<u64> {
    let mut client = UnixStream::from_std(client.into())?;
    client.shutdown().await?;
    tokio::io::copy(&mut client, &mut tokio::io::sink()).await
}

async fn answer(
    front: &mut Front,
    shared: &Shared,
    upgraded: &mut JoinSet<()>,
    request: Request<Body>,
) -> Response<Body> {
    let run_request = RunRequest::of(&shared.runs, without_version(request.uri().path()), &request);
    let (sender, complete) = oneshot::channel();
    let passed = Box::pin(pass_on(front, shared, upgraded, request, sender)).await;
    let response = passed.unwrap_or_else(|error| failure(&error));
    match run_request {
        Some(run_request) => run_request.finish(&shared.runs, response, complete),
        None => response,
    }
}

fn without_version(path: &str) -> &str {
    path.strip_prefix("/v1.").and_then(|rest| Some(&rest[rest.find('/')?..])).unwrap_or(path)
}

/// `complete` gets a message once the whole output of an upgraded connection has been passed on.
async fn pass_on(
    front: &mut Front,
    shared: &Shared,
    upgraded: &mut JoinSet<()>,
    mut request: Request<Body>,
    complete: oneshot::Sender<()>,
) -> Result<Response<Body>> {
    let Shared { copies, warnings, .. } = shared;
    let path = without_version(request.uri().path()).to_owned();
    if path == "/containers/json" {
        copies.request_check();
    }
    let mut first_output = Vec::new();
    match path.rsplit_once('/').filter(|_| request.method() == Method::POST) {
        Some(("/containers", "create")) => return copies.create(front, request).await,
        Some((container, "start")) if container.starts_with("/containers/") => {
            copies.before_start(front, container, Start::IfStopped).await?;
        }
        Some((container, "restart")) if container.starts_with("/containers/") => {
            copies.before_start(front, container, Start::Again).await?;
        }
        Some((container, "exec")) if container.starts_with("/containers/") => {
            let notes = copies.before_exec(front, container).await;
            return warnings.create(front, request, notes).await;
        }
        Some((exec, "start")) if exec.starts_with("/exec/") => {
            first_output = warnings.take(&exec["/exec/".len()..], &mut request).await?;
        }
        Some((image, "push")) if image.starts_with("/images/") && front.is_privileged().await? == Some(false) => {
            return push::answer(front.another(), &image["/images/".len()..], &request);
        }
        _ => {}
    }
    let client = hyper::upgrade::on(&mut request);
    let mut response = front.send(request).await?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let server = hyper::upgrade::on(&mut response);
        let cause = Box::pin(report_cut(front.another()));
        upgraded.spawn(async move {
            if let Ok((client, server)) = tokio::try_join!(client, server) {
                let mut client = TokioIo::new(client);
                let _ = client.write_all(&first_output).await;
                let on_complete = || _ = complete.send(());
                let _ = Box::pin(relay(client, TokioIo::new(server), Expected::Frames, on_complete, cause)).await;
            }
        });
    }
    Ok(response.map(|body| Body::new(Reported { body, front: front.another() })))
}

/// Prints and returns the cause of a broken stream, if the user has lost access or the front is away.
async fn report_cut(front: Front) -> Option<String> {
    let cause = Box::pin(front.fault()).await?;
    eprintln!("proffer: a stream from the Docker front has broken: {cause}");
    Some(cause)
}

/// The body of an answer. If it breaks, the cause is printed.
struct Reported {
    body: Body,
    front: Front,
}

impl hyper::body::Body for Reported {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if matches!(frame, Poll::Ready(Some(Err(_)))) {
            tokio::spawn(report_cut(self.front.another()));
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn failure(error: &anyhow::Error) -> Response<Body> {
    let status = error.downcast_ref::<Refusal>().map_or(StatusCode::SERVICE_UNAVAILABLE, |refusal| refusal.status);
    (status, Json(ErrorBody { message: proffer_client::exit::chain(error.as_ref()) })).into_response()
}
