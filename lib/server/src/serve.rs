//! gRPC and HTTP on one listener, until asked to stop.

use crate::{
    body::grpc,
    gate::{self, Caller},
    handshake::{Acceptor, FIRST_BYTE, TlsCredentials},
    listen::{Connection, Listener},
    open_calls::{HTTP2_STREAMS_MAX, Limited},
    origin_check::{self, ArrivedAt, OriginCheck},
    refusal,
    shutdown::CancellationToken,
    unix_authority::AuthorityRewriter,
};
use axum::{Extension, Router, extract::Request, middleware};
use futures::future::BoxFuture;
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
use tower::util::{MapRequest, MapRequestLayer, MapResponseLayer};

/// The largest message accepted. Ours stay below 1 MiB; this is what gRPC libraries accept by default.
pub const MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Between pings of a silent HTTP/2 connection. Longer, and a peer that vanished is noticed late; shorter only costs.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

/// How long such a ping may go unanswered.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long connections have to finish what they do when the server stops.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Before the next try when a connection could not be accepted: for want of descriptors trying at once only spins.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// How long a client may be silent before its first byte.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a TLS handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(20);

/// Who is connected, among the extensions of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer(pub SocketAddr);

/// The id of the user who is connected to a Unix socket, among the extensions of a request. The kernel vouches for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerUser(pub u32);

/// What is known about the ends of a connection.
#[derive(Debug, Clone)]
enum Endpoints {
    Tcp(Peer, ArrivedAt),
    Tls(Peer, ArrivedAt, Arc<TlsCredentials>),
    Unix(PeerUser),
}

/// The router behind the checks of a listener. [`serve`] applies them itself; this is for requests that arrive otherwise.
pub fn guarded(origin_check: OriginCheck, router: Router) -> Router {
    let router = router.layer(MapRequestLayer::new(grpc::checked));
    let router = match origin_check.gate() {
        Some(gate) => router.layer(middleware::from_fn_with_state(gate.clone(), gate::check)),
        None => router.layer(Extension(Caller::unchecked())),
    };
    let router = router.layer(middleware::from_fn_with_state(origin_check, origin_check::check));
    router.layer(MapResponseLayer::new(refusal::with_default_code))
}

/// Serves the router until the token is cancelled, then lets connections finish for a short while. The origin check refuses
/// requests that a web page of another site sends, and its gate those of callers who lack a permission. With a gate,
/// clients may speak TLS on the same port.
pub fn serve(
    listener: Listener,
    origin_check: OriginCheck,
    router: Router,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let acceptor = origin_check.gate().map(gate::Gate::acceptor);
        let router = guarded(origin_check, router);
        let connections = TaskTracker::new();
        loop {
            let accepted = tokio::select! {
                () = stop.cancelled() => break,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok(Connection::Tcp(stream)) => {
                    connections.spawn(serve_tcp(stream, acceptor.clone(), router.clone(), stop.clone()));
                }
                Ok(Connection::Unix(stream)) => {
                    if let Ok(peer) = stream.peer_cred()
                        && let Ok(stream) = proffer_client::unix_stream::wrap(stream)
                    {
                        let endpoints = Endpoints::Unix(PeerUser(peer.uid()));
                        connections.spawn(serve_connection(
                            AuthorityRewriter::new(stream),
                            endpoints,
                            router.clone(),
                            stop.clone(),
                        ));
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        connections.close();
        let _ = timeout(SHUTDOWN_TIMEOUT, connections.wait()).await;
    })
}

/// Serves a TCP connection, with TLS if it begins so.
async fn serve_tcp(
    stream: TcpStream,
    acceptor: Option<Acceptor>,
    router: Router,
    stop: CancellationToken,
) -> Option<()> {
    // A connection without them is closed already. The origin check needs to know where requests arrive.
    let peer = Peer(stream.peer_addr().ok()?);
    let here = ArrivedAt(stream.local_addr().ok()?.ip());
    let mut first = [0];
    stop.run_until_cancelled(timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut first))).await?.ok()?.ok()?;
    let Some(acceptor) = acceptor.filter(|_| first == [FIRST_BYTE]) else {
        Box::pin(serve_connection(stream, Endpoints::Tcp(peer, here), router, stop)).await;
        return Some(());
    };
    let accepted =
        Box::pin(stop.run_until_cancelled(timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)))).await?.ok()?;
    let (stream, tls_credentials) =
        accepted.inspect_err(|error| tracing::debug!(%error, ?peer, "a handshake failed")).ok()?;
    let tls_credentials = Arc::new(tls_credentials);
    tokio::select! {
        () = Box::pin(serve_connection(stream, Endpoints::Tls(peer, here, Arc::clone(&tls_credentials)), router, stop)) => Some(()),
        () = acceptor.distrusted(&tls_credentials) => None,
    }
}

async fn serve_connection<S>(stream: S, endpoints: Endpoints, router: Router, stop: CancellationToken)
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
        if let Endpoints::Tcp(peer, arrived_at) | Endpoints::Tls(peer, arrived_at, _) = endpoints {
            extensions.insert(peer);
            extensions.insert(arrived_at);
        }
        match &endpoints {
            Endpoints::Tcp(..) => {}
            Endpoints::Tls(.., tls_credentials) => drop(extensions.insert(Arc::clone(tls_credentials))),
            Endpoints::Unix(user) => drop(extensions.insert(*user)),
        }
        request
    }));
    let connection = builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            timeout(SHUTDOWN_TIMEOUT, connection).await.unwrap_or(Ok(()))
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended with an error");
    }
}
