//! Speaks HTTP to the instances of a framework, any of which will do.

use crate::api_address::ApiAddress;
use reqwest::{Client, ClientBuilder, Method, StatusCode, Url, header::HeaderMap};
use serde_json::Value;
use std::{
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

/// How long an instance may take to accept a connection before another one is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an answer may take: longer than the server waits for its store, or for a leader.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Instances of a framework.
#[derive(Debug, Clone)]
pub struct Servers {
    client: Client,
    addresses: Vec<ApiAddress>,
    /// For each address: the client of its Unix socket, once that is found. Empty: only TCP is used.
    sockets: Arc<[OnceLock<Client>]>,
}

/// An answer.
#[derive(Debug, Clone)]
pub struct Answer {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: bytes::Bytes,
}

impl Answer {
    /// The body as JSON, or null if it is none.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or(Value::Null)
    }
}

/// Why there is none.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unanswered {
    /// Nobody accepts a connection.
    #[error("nobody answers at {addresses} ({why})")]
    Unreachable {
        /// Where it was tried.
        addresses: String,
        /// Why.
        why: String,
    },
    /// The connection broke in the middle.
    #[error("the connection broke ({0})")]
    Broken(String),
}

impl Servers {
    /// Those at these addresses.
    pub fn at(addresses: Vec<ApiAddress>) -> Result<Self, Unanswered> {
        // That there is one already is no harm.
        let _ = rustls::crypto::ring::default_provider().install_default();
        // Reading the system's certificates takes longer than all the rest of a short command.
        let is_plain = |address: &ApiAddress| address.url().scheme() == "http" && address.url().port().is_some();
        let builder = if addresses.iter().all(is_plain) { builder().tls_certs_only([]) } else { builder() };
        let client = builder.build().map_err(|error| Unanswered::Broken(crate::exit::chain(&error)))?;
        Ok(Self { client, addresses, sockets: Arc::default() })
    }

    /// Asks instances on this machine through their Unix sockets, so that they know the user. See [`crate::local`].
    #[must_use]
    pub fn with_local_sockets(self) -> Self {
        Self { sockets: self.addresses.iter().map(|_| OnceLock::new()).collect(), ..self }
    }

    /// The client for the Unix socket of the instance at this position.
    async fn local_client(&self, position: usize) -> Option<&Client> {
        let known = self.sockets.get(position)?;
        if known.get().is_none() {
            let name = crate::local::find(&self.addresses[position]).await?;
            let _ = known.set(builder().tls_certs_only([]).unix_socket(Path::new(&name)).build().ok()?);
        }
        known.get()
    }

    /// Asks the first that accepts a connection. `url` is what is asked of each.
    pub async fn ask(
        &self,
        method: &Method,
        url: impl Fn(&ApiAddress) -> Url,
        body: Option<&Value>,
    ) -> Result<Answer, Unanswered> {
        let mut why = String::new();
        for (position, server) in self.addresses.iter().enumerate() {
            let send = |client: &Client| {
                let asked = client.request(method.clone(), url(server));
                match body {
                    Some(body) => asked.header("content-type", "application/json").body(body.to_string()).send(),
                    None => asked.send(),
                }
            };
            let local = self.local_client(position).await;
            let mut sent = send(local.unwrap_or(&self.client)).await;
            // An instance without a socket may have taken the place of the one that was found.
            if local.is_some() && sent.as_ref().is_err_and(reqwest::Error::is_connect) {
                sent = send(&self.client).await;
            }
            match sent {
                Ok(response) => {
                    let (status, headers) = (response.status(), response.headers().clone());
                    let body = response.bytes().await.map_err(|error| Unanswered::Broken(last_cause(&error)))?;
                    return Ok(Answer { status, headers, body });
                }
                // Nothing was sent yet, so another one may be asked.
                Err(error) if error.is_connect() => why = last_cause(&error),
                Err(error) => return Err(Unanswered::Broken(last_cause(&error))),
            }
        }
        let addresses = self.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        Err(Unanswered::Unreachable { addresses, why })
    }
}

fn builder() -> ClientBuilder {
    Client::builder().no_proxy().connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT)
}

/// Builds a client that trusts the machine's CA certificates. On a machine without any, it only serves for plain HTTP.
///
/// # Errors
/// The builder's own settings are wrong.
pub fn client(builder: impl Fn() -> ClientBuilder) -> reqwest::Result<Client> {
    builder().build().or_else(|error| {
        tracing::warn!(error = %crate::exit::chain(&error), "https addresses will not work");
        builder().tls_certs_only([]).build()
    })
}

/// What an error of the HTTP client comes from, which is the only part of it that tells something.
fn last_cause(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "no answer in time".to_owned();
    }
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |cause| cause.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
