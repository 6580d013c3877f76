//! A standby passes requests on to the leader, and sends those who want a stream there.

use crate::Leadership;
use axum::{
    body::{Body, HttpBody},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use proffer_client::{credentials::Credential, discovery::Description, requests::Sender};
use proffer_server::{
    gate::{Caller, Hold},
    serve::Peer,
};
use reqwest::{Client, Method, Url};
use std::{sync::Arc, time::Duration};

/// How often it is looked whether somebody leads, before that is given up.
const TRIES_MAX: u32 = 10;

/// Between two looks.
const PAUSE: Duration = Duration::from_millis(250);

/// How long the leader may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the leader may be silent: longer than it waits for its store.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Names those who asked, the first one first.
pub const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// What is between two neighbours only, and is not passed on.
const HOP_BY_HOP: [HeaderName; 9] = [
    header::CONNECTION,
    header::HOST,
    header::EXPECT,
    header::PROXY_AUTHENTICATE,
    header::PROXY_AUTHORIZATION,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
];

/// Headers in which a browser describes the page that sends a request. This instance has checked them, and they mean
/// nothing at another address.
const CHECKED: [&str; 5] = ["origin", "sec-fetch-site", "sec-fetch-mode", "sec-fetch-dest", "referer"];

#[derive(Debug)]
pub struct Proxy {
    sender: Sender,
    /// This instance's own, with which the leader recognises it.
    credential: Credential,
    /// See [`Proxy::splicing`].
    splices: bool,
}

impl Proxy {
    /// Passes on with a client of its own. The requests of identified callers go over TLS, with this credential.
    #[must_use]
    pub fn new(credential: Credential) -> Self {
        Self { sender: Sender::new(|| client().read_timeout(READ_TIMEOUT)), credential, splices: false }
    }

    /// The same for clients that cannot follow a redirect: answers may be silent for any time, and upgrades pass.
    #[must_use]
    pub fn splicing(credential: Credential) -> Self {
        Self { sender: Sender::new(client), credential, splices: true }
    }
}

fn client() -> reqwest::ClientBuilder {
    Client::builder().redirect(reqwest::redirect::Policy::none()).no_proxy().connect_timeout(CONNECT_TIMEOUT)
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestError {
    pub status: StatusCode,
    pub message: String,
    /// Whether the request has certainly not reached a leader. The answer then has a `Retry-After` header.
    pub is_unsent: bool,
}

impl RequestError {
    fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), is_unsent: false }
    }

    fn unsent(status: StatusCode, message: impl Into<String>) -> Self {
        Self { is_unsent: true, ..Self::new(status, message) }
    }

    /// A failure with status 503, after which the caller may try again.
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

#[derive(Debug)]
pub enum Leader<T> {
    Here(Arc<T>),
    At(String),
}

/// Who leads; it is waited a little until somebody does.
///
/// # Errors
/// The 502 if nobody does; the 503 if nobody else could.
pub async fn find_leader<T>(leadership: &Leadership<T>) -> Result<Leader<T>, RequestError> {
    for attempt in 0..TRIES_MAX {
        if let Some(term) = leadership.term() {
            return Ok(Leader::Here(term));
        }
        if let Some(address) = leadership.other_leader() {
            return Ok(Leader::At(address));
        }
        if attempt + 1 < TRIES_MAX {
            tokio::time::sleep(PAUSE).await;
        }
    }
    if !leadership.is_elected() {
        return Err(RequestError::unsent(
            StatusCode::SERVICE_UNAVAILABLE,
            "the framework's store is unavailable; try again in a moment",
        ));
    }
    Err(RequestError::unsent(StatusCode::BAD_GATEWAY, "Could not determine the current leader"))
}

impl Proxy {
    /// Sends a request with a JSON body to the leader as this instance. The error is a text for the log.
    pub async fn ask(
        &self,
        leader: &str,
        has_tls: bool,
        (method, path): (Method, &str),
        query: &[(&str, String)],
        body: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        let url =
            Url::parse_with_params(&format!("http://{leader}{path}"), query).map_err(|error| error.to_string())?;
        let request = self.sender.request(has_tls.then_some(&self.credential), &method, &url);
        let request =
            request.map_err(|error| error.to_string())?.header(header::CONTENT_TYPE, "application/json").body(body);
        let answer = async { request.send().await?.error_for_status()?.bytes().await };
        answer.await.map(Vec::from).map_err(|error| proffer_client::exit::chain(&error))
    }

    /// Passes a request on to the leader. Who wants a stream is sent there instead, for it would be a burden here.
    pub async fn pass_on<T>(
        &self,
        leadership: &Leadership<T>,
        leader: &str,
        is_stream: bool,
        mut parts: Parts,
        body: Body,
    ) -> Result<Response, RequestError> {
        let own = leadership.address();
        let vias = parts.headers.get_all(header::VIA).iter().filter_map(|value| value.to_str().ok());
        if vias.flat_map(|value| value.split(',')).any(|via| via.split_whitespace().nth(1) == Some(own)) {
            return Err(RequestError::unsent(StatusCode::BAD_GATEWAY, "Detected proxying loop."));
        }
        let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        let caller = Caller::of(&parts.extensions);
        if is_stream {
            let url = format!("{}://{leader}{path}", if caller.has_tls() { "https" } else { "http" });
            return Ok((StatusCode::FOUND, [(header::LOCATION, url)]).into_response());
        }
        let mut headers = end_to_end(&parts.headers);
        let upgrade = parts.extensions.remove::<OnUpgrade>().filter(|_| self.splices);
        if upgrade.is_some() {
            copy_upgrade(&parts.headers, &mut headers);
        }
        let credential = caller.pass_on(&mut headers).then_some(&self.credential);
        add_via(&mut headers, own);
        if let Some(Peer(peer)) = parts.extensions.get()
            && let Ok(peer) = HeaderValue::from_str(&peer.ip().to_string())
        {
            headers.append(FORWARDED_FOR, peer);
        }
        let unsent = |why: String| RequestError::unsent(StatusCode::BAD_GATEWAY, format!("cannot ask {leader}: {why}"));
        let url = Url::parse(&format!("http://{leader}{path}")).map_err(|error| unsent(error.to_string()))?;
        let request =
            self.sender.request(credential, &parts.method, &url).map_err(|error| unsent(error.to_string()))?;
        if !parts.method.is_safe() && !is_responsive(leadership, leader).await {
            return Err(RequestError::unsent(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("{leader} has stopped answering"),
            ));
        }
        let answering = match request.headers(headers) {
            request if self.splices && body.is_end_stream() => request.send(),
            request => request.body(reqwest::Body::wrap_stream(body.into_data_stream())).send(),
        };
        let answered = tokio::select! {
            answered = answering => answered,
            // One that stands still, or is cut off, would be waited for in vain.
            () = leadership.replaced(leader) => {
                let why = format!("{leader} stopped leading; ask the next leader whether the request took effect");
                return Err(RequestError::unavailable(why));
            }
        };
        let answered = answered.map_err(|error| {
            let status = if error.is_timeout() { StatusCode::GATEWAY_TIMEOUT } else { StatusCode::BAD_GATEWAY };
            let message = format!("Error while proxying request to {leader}: {}", proffer_client::exit::chain(&error));
            RequestError { status, message, is_unsent: error.is_connect() }
        })?;
        Ok(response_of(answered, own, upgrade, parts.extensions.remove().unwrap_or_default()))
    }
}

/// The leader's answer for the client. If it agrees to an upgrade, a task joins the two connections.
fn response_of(answered: reqwest::Response, own: &str, upgrade: Option<OnUpgrade>, hold: Hold) -> Response {
    let status = answered.status();
    let mut headers = end_to_end(answered.headers());
    add_via(&mut headers, own);
    let body = match upgrade.filter(|_| status == StatusCode::SWITCHING_PROTOCOLS) {
        Some(upgrade) => {
            copy_upgrade(answered.headers(), &mut headers);
            tokio::spawn(async move {
                let (Ok(client), Ok(mut leader)) = tokio::join!(upgrade, answered.upgrade()) else { return };
                let mut client = TokioIo::new(client);
                tokio::select! {
                    _ = tokio::io::copy_bidirectional(&mut client, &mut leader) => {}
                    () = hold.lost() => {}
                }
            });
            Body::empty()
        }
        None => Body::from_stream(answered.bytes_stream()),
    };
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    response.extensions_mut().insert(proffer_server::refusal::Relayed);
    response
}

fn copy_upgrade(from: &HeaderMap, to: &mut HeaderMap) {
    if let Some(protocol) = from.get(header::UPGRADE) {
        to.insert(header::UPGRADE, protocol.clone());
        to.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    }
}

/// Whether the leader reacts before it is replaced. A change that was sent to a frozen leader could not be repeated,
/// because nobody would know whether it took effect.
async fn is_responsive<T>(leadership: &Leadership<T>, leader: &str) -> bool {
    let Ok(address) = leader.parse() else { return true };
    tokio::select! {
        // If it refuses the connection, so it does for the request.
        answer = tokio::time::timeout(READ_TIMEOUT, Description::ask(&address)) => answer.is_ok(),
        () = leadership.replaced(leader) => false,
    }
}

fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let mut kept = headers.clone();
    let named: Vec<HeaderName> = headers
        .get_all(header::CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .filter_map(|name| name.trim().parse().ok())
        .collect();
    for name in HOP_BY_HOP.into_iter().chain(named) {
        kept.remove(name);
    }
    kept.remove("keep-alive");
    for name in CHECKED {
        kept.remove(name);
    }
    kept
}

fn add_via(headers: &mut HeaderMap, own: &str) {
    if let Ok(via) = HeaderValue::from_str(&format!("1.1 {own}")) {
        headers.append(header::VIA, via);
    }
}
