//! gRPC and HTTP on one listener, until asked to stop.

use crate::{
    call_limit::{HTTP2_STREAMS_MAX, Limited},
    gate::{self, Caller},
    guard::{self, ArrivedAt, Guard},
    handshake::{Acceptor, FIRST_BYTE, Shown},
    listen::{Connection, Listener},
    shutdown::CancellationToken,
    unix_authority::Renamed,
};
use axum::{Extension, Router, extract::Request, middleware};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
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

/// How long a client may be silent before its first byte.
const SILENCE_MAX: Duration = Duration::from_secs(120);

/// How long a TLS handshake may take.
const HANDSHAKE_MAX: Duration = Duration::from_secs(20);

/// Who is connected, among the extensions of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer(pub SocketAddr);

/// The id of the user who is connected to a Unix socket, among the extensions of a request. The kernel vouches for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerUser(pub u32);

/// What is known about the ends of a connection.
#[derive(Debug, Clone)]
enum Ends {
    Tcp(Peer, ArrivedAt),
    Tls(Peer, ArrivedAt, Arc<Shown>),
    Unix(PeerUser),
}

/// Serves the router until the token is cancelled, then lets connections finish for a short while. The guard refuses
/// requests that a web page of another site sends, and its gate those of callers who lack a permission. With a gate,
/// clients may speak TLS on the same port.
pub async fn serve(listener: Listener, guard: Guard, router: Router, stop: CancellationToken) {
    let acceptor = guard.gate().map(|gate| Acceptor::new(Arc::clone(gate.keyring())));
    let router = match guard.gate() {
        Some(gate) => router.layer(middleware::from_fn_with_state(gate.clone(), gate::check)),
        None => router.layer(Extension(Caller::unchecked())),
    };
    let router = router.layer(middleware::from_fn_with_state(guard, guard::check));
    let connections = TaskTracker::new();
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok(Connection::Tcp(stream)) => {
                connections.spawn(greet(stream, acceptor.clone(), router.clone(), stop.clone()));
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
    let _ = timeout(FAREWELL, connections.wait()).await;
}

/// Serves a TCP connection, with TLS if it begins so.
async fn greet(stream: TcpStream, acceptor: Option<Acceptor>, router: Router, stop: CancellationToken) -> Option<()> {
    // A connection without them is closed already. The guard needs to know where requests arrive.
    let (peer, here) = (Peer(stream.peer_addr().ok()?), ArrivedAt(stream.local_addr().ok()?.ip()));
    let mut first = [0];
    stop.run_until_cancelled(timeout(SILENCE_MAX, stream.peek(&mut first))).await?.ok()?.ok()?;
    let Some(acceptor) = acceptor.filter(|_| first == [FIRST_BYTE]) else {
        Box::pin(converse(stream, Ends::Tcp(peer, here), router, stop)).await;
        return Some(());
    };
    let accepted = Box::pin(stop.run_until_cancelled(timeout(HANDSHAKE_MAX, acceptor.accept(stream)))).await?.ok()?;
    let (stream, shown) = accepted.inspect_err(|error| tracing::debug!(%error, ?peer, "a handshake failed")).ok()?;
    let shown = Arc::new(shown);
    tokio::select! {
        () = Box::pin(converse(stream, Ends::Tls(peer, here, Arc::clone(&shown)), router, stop)) => Some(()),
        () = acceptor.distrusted(&shown) => None,
    }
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
        .max_concurrent_streams(HTTP2_STREAMS_MAX)
        .adaptive_window(false);
    let service = TowerToHyperService::new(MapRequest::new(Limited::new(router), move |mut request: Request<_>| {
        let extensions = request.extensions_mut();
        if let Ends::Tcp(peer, arrived_at) | Ends::Tls(peer, arrived_at, _) = ends {
            extensions.insert(peer);
            extensions.insert(arrived_at);
        }
        match &ends {
            Ends::Tcp(..) => {}
            Ends::Tls(.., shown) => drop(extensions.insert(Arc::clone(shown))),
            Ends::Unix(user) => drop(extensions.insert(*user)),
        }
        request
    }));
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            timeout(FAREWELL, connection).await.unwrap_or(Ok(()))
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended with an error");
    }
}
