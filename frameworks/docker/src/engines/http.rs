//! One HTTP/1.1 request on a connection of its own.

use axum::{
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};

/// The largest answer that is read whole. A list of 10,000 containers has about 20 MiB.
const REPLY_BYTES_MAX: usize = 256 << 20;

/// An engine's whole answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reply {
    pub status: StatusCode,
    /// Null if it is empty, and a string if it is no JSON.
    pub body: Value,
}

impl Reply {
    pub(crate) async fn read(response: Response<Body>) -> io::Result<Self> {
        let status = response.status();
        let bytes = axum::body::to_bytes(response.into_body(), REPLY_BYTES_MAX).await.map_err(io::Error::other)?;
        let text = || String::from_utf8_lossy(&bytes).trim().into();
        let body =
            if bytes.is_empty() { Value::Null } else { serde_json::from_slice(&bytes).unwrap_or_else(|_| text()) };
        Ok(Self { status, body })
    }

    /// The engine's words for an error.
    pub(crate) fn message(&self) -> String {
        let message = self.body["message"].as_str().or(self.body.as_str());
        message.map_or_else(|| format!("the engine answered {}", self.status), str::to_owned)
    }
}

/// A request for an engine. The path includes the query.
pub(crate) fn json_request(method: Method, path: &str, body: Option<&Value>) -> io::Result<Request<Body>> {
    let request = Request::builder().method(method).uri(path).header(header::HOST, "docker");
    let request = match body {
        Some(body) => request.header(header::CONTENT_TYPE, "application/json").body(body.to_string().into()),
        None => request.body(Body::empty()),
    };
    request.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))
}

/// Sends a request, and returns as soon as the answer's head is there. Dropping the answer closes the connection.
pub(crate) async fn exchange(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Body>,
) -> io::Result<Response<Body>> {
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(socket));
    let (mut sender, connection) = handshake.await.map_err(io::Error::other)?;
    // Queued first, so that the request gets the connection's error instead of being cancelled.
    let response = sender.send_request(request);
    tokio::spawn(connection.with_upgrades());
    Ok(response.await.map_err(io::Error::other)?.map(Body::new))
}
