//! Channels to other processes.
//!
//! The futures are boxed, because each crate that awaits an `async fn` compiles it again, here with HTTP/2 and TLS.

use crate::{
    credentials::{AuthMethods, Credential, is_loopback, logins},
    listeners,
    tls::{self, Expected},
    unix_stream,
};
use futures_util::future::BoxFuture;
use hyper_util::rt::TokioIo;
use std::{io, path::PathBuf, time::Duration};
use tokio::net::TcpStream;
use tokio_util::either::Either;
use tonic::transport::{Channel, Endpoint};

/// How long a connection may take to open.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Between pings of a connection, so that a peer that vanished is noticed.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

/// How long such a ping may go unanswered.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The mean time between two checks whether session tickets are missing.
const TICKETS_INTERVAL: Duration = Duration::from_secs(600);

/// Why there is no channel.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{address:?} is not an address of the form host:port")]
    Address {
        address: String,
        #[source]
        source: tonic::transport::Error,
    },
    #[error("cannot connect to {address}")]
    Connect {
        address: String,
        #[source]
        source: tonic::transport::Error,
    },
}

pub fn endpoint(address: &str) -> Result<Endpoint, Error> {
    let wrong = |source| Error::Address { address: address.to_owned(), source };
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(wrong)?;
    Ok(endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .tcp_nodelay(true))
}

pub fn tcp(address: &str) -> BoxFuture<'_, Result<Channel, Error>> {
    Box::pin(async move {
        let failed = |source| Error::Connect { address: address.to_owned(), source };
        endpoint(address)?.connect().await.map_err(failed)
    })
}

/// A channel to a master that is opened when it is first used. Without a credential, it takes that of the process: see
/// [`AuthMethods::for_host`].
#[must_use]
pub fn lazy_to_master(endpoint: &Endpoint, credential: Option<Credential>) -> Channel {
    endpoint.connect_with_connector_lazy(tower::service_fn(move |address| open(address, credential.clone())))
}

pub fn to_master<'a>(address: &'a str, credential: &'a Credential) -> BoxFuture<'a, Result<Channel, Error>> {
    Box::pin(async move {
        let failed = |source| Error::Connect { address: address.to_owned(), source };
        let credential = credential.clone();
        let connector = tower::service_fn(move |address| open(address, Some(credential.clone())));
        endpoint(address)?.connect_with_connector(connector).await.map_err(failed)
    })
}

/// Fetches session tickets from the leader, for ever. A connection only gets tickets when it opens, and may be weeks old
/// when its master fails.
pub async fn keep_tickets(leader: String, credential: Credential) {
    let host = leader.rsplit_once(':').map_or(leader.as_str(), |(host, _)| host);
    loop {
        let chance = f64::from(u16::from_be_bytes(crate::secrets::random())) / f64::from(u16::MAX);
        tokio::time::sleep(TICKETS_INTERVAL.mul_f64(0.5 + chance)).await;
        if !credential.keyring().needs_tickets() {
            continue;
        }
        let fetch = async { tls::fetch_tickets(TcpStream::connect(&leader).await?, host, &credential).await };
        let fetched = tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(fetch)).await;
        if let Err(error) = fetched.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            tracing::debug!(%error, %leader, "cannot fetch session tickets");
        }
    }
}

/// A connection to a server, with or without TLS.
pub type Stream = Either<TcpStream, tls::QuietEof<tokio_rustls::client::TlsStream<TcpStream>>>;

async fn open(address: http::Uri, credential: Option<Credential>) -> io::Result<TokioIo<Stream>> {
    let host = address.host().unwrap_or_default();
    let port = address.port_u16().unwrap_or(80);
    stream(host, port, credential, Expected::Master).await.map(TokioIo::new)
}

/// Connects to a server of the cluster, for HTTP/1.1 or HTTP/2. The credential counts for all requests on the
/// connection. Without one, it takes that of the process: see [`AuthMethods::for_host`]. There is no time limit.
pub fn stream(
    host: &str,
    port: u16,
    credential: Option<Credential>,
    expected: Expected,
) -> BoxFuture<'_, io::Result<Stream>> {
    Box::pin(async move {
        let auth_methods = credential
            .map_or_else(|| AuthMethods::for_host(host), |credential| Ok(credential.auth_methods()))
            .map_err(io::Error::other)?;
        let connect = async || {
            let stream = TcpStream::connect((host.trim_matches(['[', ']']), port)).await?;
            stream.set_nodelay(true).map(|()| stream)
        };
        let mut first_error = None;
        for credential in &auth_methods.credentials {
            match Box::pin(tls::connect(connect().await?, host, credential, expected)).await {
                Ok(stream) => return Ok(Either::Right(tls::QuietEof(Box::new(stream)))),
                Err(error) => drop(first_error.get_or_insert(error)),
            }
        }
        match first_error.filter(|_| !auth_methods.may_be_plain || is_taken_over(host, port)) {
            Some(error) => Err(error),
            None => Ok(Either::Left(connect().await?)),
        }
    })
}

/// Whether another person may listen at the loopback address of a login's master. Only TLS shows that it is that master.
fn is_taken_over(host: &str, port: u16) -> bool {
    let address = format!("{host}:{port}");
    is_loopback(host) && logins::has_master(&address) && listeners::other_person(&address).is_some()
}

pub fn unix(path: PathBuf) -> BoxFuture<'static, Result<Channel, Error>> {
    Box::pin(async move {
        let failed = |source| Error::Connect { address: path.display().to_string(), source };
        let connector = tower::service_fn({
            let path = path.clone();
            move |_: http::Uri| {
                let path = path.clone();
                async move { tokio::net::UnixStream::connect(path).await.and_then(unix_stream::wrap).map(TokioIo::new) }
            }
        });
        endpoint("localhost")?.connect_with_connector(connector).await.map_err(failed)
    })
}
