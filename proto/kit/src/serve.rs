//! gRPC and HTTP on one listener, until asked to stop.

use crate::{
    authority::Renamed,
    guard::{self, ArrivedAt, Guard},
    listen::{Connection, Listener},
    shutdown::CancellationToken,
};
use axum::{Router, extract::Request, middleware};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use std::{net::SocketAddr, time::Duration};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::task::TaskTracker;
use tower::util::MapRequest;

/// The largest message accepted. Ours stay below 1 MiB; this is what gRPC libraries accept by default.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Between pings of a silent HTTP/2 connection. Longer, and a peer that vanished is noticed late; shorter only costs.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

/// How long such a ping may go unanswered.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long connections have to finish what they do when the server stops.
const FAREWELL: Duration = Duration::from_secs(2);

/// Before the next try when a connection could not be accepted: for want of descriptors trying at once only spins.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Who is connected, among the extensions of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer(pub SocketAddr);

/// The id of the user who is connected to a Unix socket, among the extensions of a request. The kernel vouches for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerUser(pub u32);

/// What is known about the ends of a connection.
#[derive(Debug, Clone, Copy)]
enum Ends {
    Tcp(Peer, ArrivedAt),
    Unix(PeerUser),
}

/// Serves the router until the token is cancelled, then lets connections finish for a short while. The guard refuses
/// requests that a web page of another site sends.
pub async fn serve(listener: Listener, guard: Guard, router: Router, stop: CancellationToken) {
    let router = router.layer(middleware::from_fn_with_state(guard, guard::check));
    let connections = TaskTracker::new();
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok(Connection::Tcp(stream)) => {
                // A connection without them is closed already. The guard needs to know where requests arrive.
                if let (Ok(peer), Ok(here)) = (stream.peer_addr(), stream.local_addr()) {
                    let ends = Ends::Tcp(Peer(peer), ArrivedAt(here.ip()));
                    connections.spawn(converse(stream, ends, router.clone(), stop.clone()));
                }
            }
            Ok(Connection::Unix(stream)) => {
                if let Ok(peer) = stream.peer_cred() {
                    let ends = Ends::Unix(PeerUser(peer.uid()));
                    connections.spawn(converse(Renamed::new(stream), ends, router.clone(), stop.clone()));
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    connections.close();
    let _ = tokio::time::timeout(FAREWELL, connections.wait()).await;
}

async fn converse<S>(stream: S, ends: Ends, router: Router, stop: CancellationToken)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let mut builder = Builder::new(TokioExecutor::new());
    builder.http1().timer(TokioTimer::new());
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .adaptive_window(false);
    let service = TowerToHyperService::new(MapRequest::new(router, move |mut request: Request<_>| {
        match ends {
            Ends::Tcp(peer, arrived_at) => {
                request.extensions_mut().insert(peer);
                request.extensions_mut().insert(arrived_at);
            }
            Ends::Unix(user) => {
                request.extensions_mut().insert(user);
            }
        }
        request
    }));
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            tokio::time::timeout(FAREWELL, connection).await.unwrap_or(Ok(()))
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended with an error");
    }
}
