//! Passes a client's requests on to the front. It takes part in those that need this machine: copies of files, and pushes.

use super::{
    copies::Copies,
    front::{Front, Refusal},
    push,
};
use anyhow::Result;
use axum::{
    Json,
    body::Body,
    http::{Method, Request, Response, StatusCode},
    response::IntoResponse,
};
use docker_front::relay::{Expected, relay};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use std::{
    convert::Infallible,
    io,
    os::fd::{AsFd, OwnedFd},
    sync::Arc,
    time::Duration,
};
use tokio::{io::AsyncWriteExt, net::UnixStream, sync::Mutex, task::JoinSet, time::timeout};

/// How long a client may go on sending after the last answer.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(60);

/// Serves one connection of a client.
pub(super) async fn serve(client: UnixStream, front: Front, copies: Arc<Copies>) {
    // An upgraded connection ends with this task, so that closing the socket ends all of them.
    let state = Arc::new(Mutex::new((front, JoinSet::new())));
    let service = service_fn(|request: Request<Incoming>| {
        let (state, copies) = (Arc::clone(&state), Arc::clone(&copies));
        async move {
            let (front, upgraded) = &mut *state.lock().await;
            let answer = Box::pin(answer(front, &copies, upgraded, request.map(Body::new))).await;
            Ok::<_, Infallible>(answer.unwrap_or_else(|error| failure(&error)))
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
    copies: &Copies,
    upgraded: &mut JoinSet<()>,
    mut request: Request<Body>,
) -> Result<Response<Body>> {
    let path = request.uri().path().to_owned();
    let path = path.strip_prefix("/v1.").and_then(|rest| Some(&rest[rest.find('/')?..])).unwrap_or(&path);
    match path.rsplit_once('/').filter(|_| request.method() == Method::POST) {
        Some(("/containers", "create")) => return copies.create(front, request).await,
        Some((container, "start" | "restart")) if container.starts_with("/containers/") => {
            copies.update(front, container).await?;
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
        upgraded.spawn(async move {
            if let Ok((client, server)) = tokio::try_join!(client, server) {
                let _ = Box::pin(relay(TokioIo::new(client), TokioIo::new(server), Expected::Frames, || ())).await;
            }
        });
    }
    Ok(response)
}

fn failure(error: &anyhow::Error) -> Response<Body> {
    let status = error.downcast_ref().map_or(StatusCode::SERVICE_UNAVAILABLE, |Refusal(status, _)| *status);
    (status, Json(serde_json::json!({"message": format!("{error:#}")}))).into_response()
}
