//! HTTP/2 on a tunnel: the front is its client, and the node executor its server.

use super::{Stream, Target};
use axum::http::{Request, Response, StatusCode};
use bytes::Bytes;
use h2::{Ping, PingPong, client::SendRequest};
use std::{io, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::{sleep, timeout},
};

/// What one stream may have in flight. A reader that stands still holds this much of the connection's window.
const STREAM_WINDOW: u32 = 512 << 10;

/// The largest that HTTP/2 allows, so that slow readers slow only themselves.
const CONNECTION_WINDOW: u32 = (1 << 31) - 1;

const FRAME_BYTES_MAX: u32 = 256 << 10;

const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// The settings of both ends. The limits against floods are off: each client that hangs up resets a stream, and each
/// line of a log may be a frame. Neither must end the streams of others.
macro_rules! configured {
    ($builder:expr) => {
        $builder
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_frame_size(FRAME_BYTES_MAX)
            .max_pending_accept_reset_streams(usize::MAX)
            .max_local_error_reset_streams(None)
            .data_frame_budget(usize::MAX)
    };
}

/// The front's end of a tunnel.
#[derive(Debug, Clone)]
pub(crate) struct Opener(SendRequest<Bytes>);

impl Opener {
    /// A new stream. If the target cannot be reached, the first read fails with `ConnectionRefused`.
    pub(crate) fn stream(&self, target: &Target) -> io::Result<Stream> {
        let request = Request::post(format!("http://node{target}")).body(()).map_err(io::Error::other)?;
        let (response, writer) = self.0.clone().send_request(request, false).map_err(io::Error::other)?;
        Ok(Stream::opening(response, writer))
    }
}

/// Begins the front's end. The future drives the connection, and says why it ended.
pub(crate) async fn open(
    socket: impl AsyncRead + AsyncWrite + Unpin,
) -> io::Result<(Opener, impl Future<Output = io::Error>)> {
    let handshake = configured!(h2::client::Builder::new()).handshake(socket);
    let (requests, mut connection) = handshake.await.map_err(io::Error::other)?;
    let pings = connection.ping_pong();
    let driven = async move {
        tokio::select! {
            ended = connection => ended.map_or_else(io::Error::other, |()| closed()),
            silence = silence(pings) => silence,
        }
    };
    Ok((Opener(requests), driven))
}

/// A stream that the front has asked for.
pub(crate) struct Wanted {
    body: h2::RecvStream,
    respond: h2::server::SendResponse<Bytes>,
}

impl Wanted {
    pub(crate) fn accept(mut self) -> io::Result<Stream> {
        let writer = self.respond.send_response(Response::new(()), false).map_err(io::Error::other)?;
        Ok(Stream::accepted(self.body, writer))
    }

    pub(crate) fn refuse(mut self) {
        let mut response = Response::new(());
        *response.status_mut() = StatusCode::BAD_GATEWAY;
        let _ = self.respond.send_response(response, true);
    }
}

/// Serves the executor's end until the connection ends, and says why it did.
pub(crate) async fn serve(
    socket: impl AsyncRead + AsyncWrite + Unpin,
    mut on_stream: impl FnMut(Target, Wanted),
) -> io::Error {
    let handshake = configured!(h2::server::Builder::new()).handshake::<_, Bytes>(socket);
    let mut connection = match timeout(PING_TIMEOUT, handshake).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => return io::Error::other(error),
        Err(elapsed) => return elapsed.into(),
    };
    let pings = connection.ping_pong();
    let accepting = async {
        while let Some(accepted) = connection.accept().await {
            let (request, respond) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => return io::Error::other(error),
            };
            let target = Target::parse(request.uri().path());
            let wanted = Wanted { body: request.into_body(), respond };
            match target {
                Some(target) => on_stream(target, wanted),
                None => wanted.refuse(),
            }
        }
        closed()
    };
    tokio::select! {
        ended = accepting => ended,
        silence = silence(pings) => silence,
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed")
}

/// Waits until the peer no longer answers.
async fn silence(pings: Option<PingPong>) -> io::Error {
    let Some(mut pings) = pings else { return std::future::pending().await };
    loop {
        sleep(PING_INTERVAL).await;
        if !matches!(timeout(PING_TIMEOUT, pings.ping(Ping::opaque())).await, Ok(Ok(_))) {
            return io::Error::new(io::ErrorKind::TimedOut, "the other end does not answer pings");
        }
    }
}
