//! Speaks HTTP to the instances of a framework, any of which will do.

use crate::{
    api_address::ApiAddress,
    credentials::Credential,
    requests::{Failure, Sender, last_cause},
};
use access::Kind;
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, Response, StatusCode, Url, header::HeaderMap};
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
    sender: Sender,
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
    #[error("no server answers at {addresses} ({why})")]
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
        Ok(Self { sender: Sender::new(builder), addresses, sockets: Arc::default() })
    }

    /// Shows this credential, not that of the process.
    #[must_use]
    pub fn with(self, credential: Credential) -> Self {
        Self { sender: self.sender.with(credential), ..self }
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
        let complete = |request: RequestBuilder| match body {
            Some(body) => request.header("content-type", "application/json").body(body.to_string()),
            None => request,
        };
        for (position, server) in self.addresses.iter().enumerate() {
            match Box::pin(self.send(position, method, &url(server), complete)).await {
                Ok(response) => {
                    let (status, headers) = (response.status(), response.headers().clone());
                    let body = response.bytes().await.map_err(|error| Unanswered::Broken(last_cause(&error)))?;
                    return Ok(Answer { status, headers, body });
                }
                // Nothing was sent yet, so another one may be asked.
                Err(Failure::Unsent(unsent)) => why = unsent,
                Err(Failure::Broken(error)) => return Err(Unanswered::Broken(last_cause(&error))),
            }
        }
        let addresses = self.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        Err(Unanswered::Unreachable { addresses, why })
    }

    /// Sends through the instance's Unix socket, unless a user's token may be needed: that is only shown over TLS.
    async fn send(
        &self,
        position: usize,
        method: &Method,
        url: &Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Failure> {
        let ways = self.sender.ways(url)?;
        let tokens = || ways.credentials.iter().filter_map(Credential::token);
        let of_task = tokens().find(|token| token.kind == Kind::Task);
        let has_other = tokens().any(|token| token.kind != Kind::Task);
        let local = if ways.may_be_plain || !has_other { self.local_client(position).await } else { None };
        if let Some(client) = local {
            let request = client.request(method.clone(), url.clone());
            let token = of_task.filter(|_| !has_other).into_iter();
            match complete(token.fold(request, |request, token| request.bearer_auth(token.reveal()))).send().await {
                // An instance without a socket may have taken the place of the one that was found.
                Err(error) if error.is_connect() => {}
                Ok(response) if has_other && response.status() == StatusCode::UNAUTHORIZED => {}
                sent => return sent.map_err(Failure::Broken),
            }
        }
        self.sender.send(method, url, complete).await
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
