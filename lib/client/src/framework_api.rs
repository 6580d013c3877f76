//! The HTTP client for marathon-lite and the batch framework. It picks an instance and retries during a failover.

use crate::{
    api_address::ApiAddress,
    credentials::Credential,
    discovery::{FAILOVER_TIME, Instances, NotFound, RESTART_TIME, Retry},
    requests::{Failure, Sender, last_cause},
};
use access::Kind;
use futures_util::future::BoxFuture;
use proto_types::refusal_code::{CODE_HEADER, RefusalCode};
use reqwest::{
    Client, ClientBuilder, Method, RequestBuilder, Response, StatusCode, Url,
    header::{self, HeaderMap},
};
use serde_json::Value;
use std::{
    collections::HashMap,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

/// How long an instance may take to accept a connection before another one is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an answer may take: longer than the server waits for its store, or for a leader.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Tells marathon-lite that a client is one of Proffer's own, and no load balancer.
pub const USER_AGENT: &str = "proffer";
pub const BALANCER_USER_AGENT: &str = "haproxy-gen";
pub const DNS_USER_AGENT: &str = "proffer-dns";
pub const VIP_PROXY_USER_AGENT: &str = "proffer-vip-proxy";

#[derive(Debug, Clone)]
pub struct Servers {
    sender: Sender,
    instances: Instances,
    /// The clients of the Unix sockets that were found, by `host:port`. None: only TCP is used.
    sockets: Option<Arc<Mutex<HashMap<String, Client>>>>,
    retries: bool,
    /// The least time for which requests are retried, if anything shows that there is such a server.
    retry_min: Duration,
    on_wait: Option<fn(&str)>,
}

#[derive(Debug, Clone)]
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: bytes::Bytes,
    /// Whether an earlier attempt may have taken effect.
    pub is_repeated: bool,
}

impl Answer {
    /// The body as JSON, or null if it is none.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or(Value::Null)
    }

    /// The code that the server has sent with a refusal. Servers before 0.6 and a real Marathon send none.
    pub fn sent_code(&self) -> Option<RefusalCode> {
        let name = self.headers.get(CODE_HEADER)?;
        Some(name.to_str().map_or(RefusalCode::Unknown, RefusalCode::from_name))
    }

    /// Why the request was refused, if it was. Without a code from the server, the status decides.
    pub fn refusal_code(&self) -> Option<RefusalCode> {
        if self.status.is_success() {
            return None;
        }
        let has_retry_after = self.headers.contains_key(header::RETRY_AFTER);
        Some(self.sent_code().unwrap_or(RefusalCode::from_status(self.status.as_u16(), has_retry_after)))
    }

    /// Whether no leader has answered.
    fn is_outage(&self) -> bool {
        matches!(self.refusal_code(), Some(RefusalCode::Unavailable | RefusalCode::OutcomeUnknown))
    }

    /// Whether the server says that it has not carried out the request, and asks for another attempt.
    fn is_retryable(&self) -> bool {
        self.refusal_code() == Some(RefusalCode::Unavailable)
    }
}

/// Why there is none.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unanswered {
    #[error("no server answers at {addresses} ({why})")]
    Unreachable { addresses: String, why: String },
    #[error("the connection broke ({0})")]
    Broken(String),
}

impl From<NotFound> for Unanswered {
    fn from(missing: NotFound) -> Self {
        Self::Unreachable { addresses: missing.addresses(), why: missing.explain() }
    }
}

impl Servers {
    /// Those at these addresses. Requests fail at once if none of them answers.
    pub fn at(addresses: Vec<ApiAddress>) -> Result<Self, Unanswered> {
        Ok(Self { retries: false, ..Self::of(Instances::at(addresses)) })
    }

    /// These instances. Requests wait for a restart or a failover.
    #[must_use]
    pub fn of(instances: Instances) -> Self {
        Self {
            sender: Sender::new(builder),
            instances,
            sockets: None,
            retries: true,
            retry_min: Duration::ZERO,
            on_wait: None,
        }
    }

    /// Sets a callback that gets the reason when a request has to wait noticeably.
    #[must_use]
    pub fn on_wait(self, notify: fn(&str)) -> Self {
        Self { on_wait: Some(notify), ..self }
    }

    /// Waits as long for a known cluster that does not answer at all as for a failover.
    #[must_use]
    pub fn waiting_for_restart(self) -> Self {
        Self { retry_min: FAILOVER_TIME, ..self }
    }

    /// Shows this credential, not that of the process.
    #[must_use]
    pub fn with(self, credential: Credential) -> Self {
        Self { sender: self.sender.with(credential), ..self }
    }

    /// Asks instances on this machine through their Unix sockets, so that they know the user. See [`crate::local_socket`].
    #[must_use]
    pub fn with_local_sockets(self) -> Self {
        Self { sockets: Some(Arc::default()), ..self }
    }

    /// The client for the Unix socket of an instance.
    async fn local_client(&self, server: &ApiAddress) -> Option<Client> {
        let sockets = self.sockets.as_ref()?;
        let known = || sockets.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = known().get(&server.authority()) {
            return Some(client.clone());
        }
        let name = crate::local_socket::find(server).await?;
        let client = builder().tls_certs_only([]).unix_socket(Path::new(&name)).build().ok()?;
        known().insert(server.authority(), client.clone());
        Some(client)
    }

    /// Asks an instance that answers. `url` is what is asked of each. A request other than `GET` is only sent again if
    /// it has certainly not been carried out.
    pub async fn ask(
        &self,
        method: &Method,
        url: impl Fn(&ApiAddress) -> Url,
        body: Option<&Value>,
    ) -> Result<Answer, Unanswered> {
        Box::pin(self.send_with_retries(method, url, body, method == Method::GET)).await
    }

    /// The same for a request that does no harm if it is carried out twice.
    pub async fn ask_idempotent(
        &self,
        method: &Method,
        url: impl Fn(&ApiAddress) -> Url,
        body: Option<&Value>,
    ) -> Result<Answer, Unanswered> {
        Box::pin(self.send_with_retries(method, url, body, true)).await
    }

    async fn send_with_retries(
        &self,
        method: &Method,
        url: impl Fn(&ApiAddress) -> Url,
        body: Option<&Value>,
        is_idempotent: bool,
    ) -> Result<Answer, Unanswered> {
        let mut retry = Retry::new(self.on_wait);
        let mut is_repeated = false;
        let mut unsent = NotFound::default();
        loop {
            let (outcome, retry_for) = match self.instances.find().await {
                // The framework would refuse the credential too, if the master told where it is.
                Err(missing) if missing.is_rejection => {
                    let body = serde_json::json!({"message": missing.why()}).to_string().into();
                    return Ok(Answer {
                        status: StatusCode::UNAUTHORIZED,
                        headers: HeaderMap::new(),
                        body,
                        is_repeated,
                    });
                }
                Err(missing) => {
                    // An instance that was there a moment ago has died.
                    unsent.failures.clear();
                    (Err(missing.clone().into()), missing.retry_for)
                }
                // One failure may have been a restart. After two, waiting does not help.
                Ok(server)
                    if unsent.failures.iter().filter(|(address, _)| *address == server.to_string()).count() > 1 =>
                {
                    unsent.failures.sort();
                    unsent.failures.dedup();
                    (Err(std::mem::take(&mut unsent).into()), Duration::ZERO)
                }
                Ok(server) => match self.attempt(&server, method, &url(&server), body, is_idempotent).await {
                    Ok(answer) if answer.is_retryable() || is_idempotent && answer.is_outage() => {
                        self.instances.give_up();
                        is_repeated |= !answer.is_retryable();
                        (Ok(Answer { is_repeated, ..answer }), FAILOVER_TIME)
                    }
                    Ok(answer) => return Ok(Answer { is_repeated, ..answer }),
                    Err(Unanswered::Unreachable { addresses, why }) => {
                        self.instances.give_up();
                        unsent.failures.push((addresses, why));
                        continue;
                    }
                    Err(broken) if is_idempotent => {
                        is_repeated = true;
                        (Err(broken), RESTART_TIME)
                    }
                    Err(broken) => return Err(broken),
                },
            };
            let why = match &outcome {
                Ok(answer) => answer.json()["message"].as_str().unwrap_or("it is unavailable").to_owned(),
                Err(unanswered) => unanswered.to_string(),
            };
            let retry_for = if retry_for.is_zero() { retry_for } else { retry_for.max(self.retry_min) };
            if !self.retries || !retry.pause(retry_for, &why).await {
                return match outcome {
                    Err(Unanswered::Unreachable { .. }) if is_repeated && method != Method::GET => {
                        Err(Unanswered::Broken(why))
                    }
                    outcome => outcome,
                };
            }
        }
    }

    /// Sends a request to one instance. An idempotent one is abandoned when another instance has taken over.
    fn attempt<'a>(
        &'a self,
        server: &'a ApiAddress,
        method: &'a Method,
        url: &'a Url,
        body: Option<&'a Value>,
        is_idempotent: bool,
    ) -> BoxFuture<'a, Result<Answer, Unanswered>> {
        Box::pin(async move {
            let complete = |request: RequestBuilder| match body {
                Some(body) => request.header("content-type", "application/json").body(body.to_string()),
                None => request,
            };
            let answer = async {
                let response = Box::pin(self.send(server, method, url, complete)).await?;
                let status = response.status();
                let headers = response.headers().clone();
                Ok(Answer {
                    status,
                    headers,
                    body: response.bytes().await.map_err(Failure::Broken)?,
                    is_repeated: false,
                })
            };
            let answer = tokio::select! {
                answer = answer => answer,
                () = self.instances.replaced(server), if is_idempotent => {
                    return Err(Unanswered::Broken(format!("{server} stopped answering")));
                }
            };
            answer.map_err(|failure| match failure {
                Failure::Unsent(why) => Unanswered::Unreachable { addresses: server.to_string(), why },
                Failure::Broken(error) => {
                    self.instances.give_up();
                    Unanswered::Broken(last_cause(&error))
                }
            })
        })
    }

    /// Sends through the instance's Unix socket, unless a user's token may be needed: that is only shown over TLS.
    async fn send(
        &self,
        server: &ApiAddress,
        method: &Method,
        url: &Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Failure> {
        let complete = |request: RequestBuilder| match crate::purpose::own() {
            Some(purpose) => complete(request.header(crate::purpose::HEADER, purpose)),
            None => complete(request),
        };
        let auth_methods = self.sender.auth_methods(url)?;
        let tokens = || auth_methods.credentials.iter().filter_map(Credential::token);
        let of_task = tokens().find(|token| token.kind == Kind::Task);
        let has_other = tokens().any(|token| token.kind != Kind::Task);
        let local = if auth_methods.may_be_plain || !has_other { self.local_client(server).await } else { None };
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
    Client::builder().user_agent(USER_AGENT).no_proxy().connect_timeout(CONNECT_TIMEOUT).read_timeout(READ_TIMEOUT)
}

/// Builds a client that trusts the machine's CA certificates. On a machine without any, it only serves for plain HTTP.
pub fn client(builder: impl Fn() -> ClientBuilder) -> reqwest::Result<Client> {
    builder().build().or_else(|error| {
        tracing::warn!(error = %crate::exit::chain(&error), "https addresses will not work");
        builder().tls_certs_only([]).build()
    })
}
