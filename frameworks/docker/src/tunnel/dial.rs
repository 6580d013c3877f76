//! Opens a connection from a node executor to the front.

use super::{GREETING, Greeting, Invitation, PATH, PROTOCOL, own_network};
use axum::{
    body::Body,
    http::{Request, StatusCode, header},
};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use proffer_client::{
    channel,
    credentials::Credential,
    tls::{Expected, Keyring},
};
use std::{io, sync::Arc, time::Duration};

const DIAL_TIMEOUT: Duration = Duration::from_secs(10);
const REFUSAL_BYTES_MAX: usize = 4096;

/// Connects for a tunnel, or for a client in the container with this key.
pub(crate) async fn dial(
    invitation: &Invitation,
    executor: &str,
    container: Option<&str>,
) -> io::Result<TokioIo<Upgraded>> {
    let greeting = Greeting {
        agent: invitation.agent.clone(),
        executor: executor.to_owned(),
        secret: invitation.secret.clone(),
        network: own_network(),
        container: container.map(str::to_owned),
    };
    tokio::time::timeout(DIAL_TIMEOUT, Box::pin(upgrade(invitation, &greeting))).await?
}

async fn upgrade(invitation: &Invitation, greeting: &Greeting) -> io::Result<TokioIo<Upgraded>> {
    let address = invitation.address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = address.ok_or_else(|| io::Error::other("the address is not of the form host:port"))?;
    let keyring = Arc::new(Keyring::trusting(invitation.authorities.clone()));
    let credential = Credential::of_keyring(keyring, "as a node executor");
    let socket = channel::stream(host, port, Some(credential), Expected::Framework).await?;
    let request = Request::get(PATH)
        .header(header::HOST, &invitation.address)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, PROTOCOL)
        .header(GREETING, hex::encode(serde_json::to_vec(greeting)?))
        .body(Body::empty())
        .map_err(io::Error::other)?;
    let response = crate::engines::exchange(socket, request).await?;
    let status = response.status();
    if status == StatusCode::SWITCHING_PROTOCOLS {
        return hyper::upgrade::on(response).await.map(TokioIo::new).map_err(io::Error::other);
    }
    let body = axum::body::to_bytes(response.into_body(), REFUSAL_BYTES_MAX).await.unwrap_or_default();
    Err(io::Error::other(format!("the front answered {status}: {}", String::from_utf8_lossy(&body).trim())))
}
