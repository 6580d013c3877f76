//! Connects to the first server that accepts.

use std::error::Error as _;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use rand::seq::SliceRandom;
use tokio::net::lookup_host;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_postgres::config::SslMode;
use tokio_postgres::{Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::target::{Server, Target};
use super::{NAME, no_answer};
use crate::Error;

pub(crate) struct Connection {
    pub(super) client: Client,
    /// Reads and writes the socket. Dropping it closes the socket, even if the server hangs.
    task: JoinSet<()>,
}

/// Why one attempt to connect failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    #[error("{}", no_answer(*.0))]
    Timeout(Duration),
    #[error(transparent)]
    Lookup(io::Error),
    #[error("sslmode=verify-ca needs the CA's file in sslrootcert")]
    NoCa,
    #[error("a client certificate needs both sslcert and sslkey")]
    IncompleteIdentity,
    #[error(transparent)]
    Tls(#[from] external_tls::Error),
    #[error("{}", describe(.0))]
    Driver(tokio_postgres::Error),
}

impl Connection {
    /// The error names each server with its reason.
    pub(super) async fn open(target: &Target) -> Result<Self, Error> {
        let mut servers = target.servers.clone();
        if target.is_shuffled {
            servers.shuffle(&mut rand::rng());
        }
        let mut failures = Vec::new();
        for server in &servers {
            match Self::to_server(target, server).await {
                Ok(connection) => return Ok(connection),
                Err(errors) => {
                    let mut reasons: Vec<String> = errors.iter().map(ToString::to_string).collect();
                    reasons.dedup();
                    failures.push(format!("{} port {}: {}", server.host, server.port, reasons.join(", and then ")));
                }
            }
        }
        Err(Error::database(NAME, failures.join("; ")))
    }

    async fn to_server(target: &Target, server: &Server) -> Result<Self, Vec<ConnectError>> {
        let limit = target.connect_timeout;
        let addresses = timeout(limit, addresses(server)).await.map_err(|_| vec![ConnectError::Timeout(limit)])?;
        let mut failures = Vec::new();
        for address in addresses.map_err(|error| vec![ConnectError::Lookup(error)])? {
            let mut config = target.config(server);
            if let Some(address) = address {
                config.hostaddr(address);
            }
            for attempt in target.attempts(server) {
                match timeout(limit, Box::pin(Self::log_in(target, config.clone(), *attempt))).await {
                    Ok(Ok(connection)) => return Ok(connection),
                    Ok(Err(why)) => failures.push(why),
                    Err(_) => {
                        failures.push(ConnectError::Timeout(limit));
                        break;
                    }
                }
            }
        }
        Err(failures)
    }

    async fn log_in(target: &Target, mut config: Config, attempt: SslMode) -> Result<Self, ConnectError> {
        config.ssl_mode(attempt);
        let tls = MakeRustlsConnect::new(target.tls(attempt)?);
        let (client, socket) = config.connect(tls).await.map_err(ConnectError::Driver)?;
        let mut task = JoinSet::new();
        // The client's next statement reports a broken connection.
        task.spawn(async move { socket.await.unwrap_or_default() });
        Ok(Self { client, task })
    }

    /// Tells the server, which would otherwise log an error.
    pub(super) async fn close(self) {
        let Self { client, mut task } = self;
        drop(client);
        task.join_next().await;
    }
}

/// None stands for a Unix socket.
async fn addresses(server: &Server) -> io::Result<Vec<Option<IpAddr>>> {
    if server.is_socket() || server.address.is_some() {
        return Ok(vec![server.address]);
    }
    Ok(lookup_host((server.host.as_str(), server.port)).await?.map(|socket| Some(socket.ip())).collect())
}

/// The driver's own text names only the kind of error.
pub(super) fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(refusal) = error.as_db_error() {
        return refusal.message().to_owned();
    }
    match error.source() {
        Some(cause) => cause.downcast_ref::<io::Error>().map_or_else(|| cause.to_string(), external_tls::explain),
        None => error.to_string(),
    }
}
