//! Marathon's v2 REST API.
//!
//! Reads are answered from the view that the driver published last, and never wait for anybody. Everything else is put
//! to the driver and answered once it is stored. A standby passes requests on to the leader.

mod acme;
mod apply;
mod apps;
mod deployments;
mod dry_run;
mod events;
mod explain;
mod groups;
pub(crate) mod network;
mod openapi;
mod permissions;
mod pods;
mod queue;
mod request;
mod rollback;
mod scaling;
mod secrets;
mod system;
mod tasks;
mod volumes;

#[cfg(test)]
mod tests;

pub(crate) use acme::visible as visible_certificates;
pub(crate) use deployments::progress::InstanceProgress;
pub(crate) use dry_run::DryRunContext;
pub(crate) use explain::demand_line;
pub use openapi::openapi;
pub(crate) use permissions::redact;
pub use permissions::routes::routes;
pub(crate) use permissions::visibility::VisibleView;
pub(crate) use request::body::check_definition;
pub(crate) use request::call::Call;
pub(crate) use request::errors::Failure;
pub(crate) use secrets::visible as visible_secrets;

use crate::{leader::term::Term, metrics::Metrics};
use axum::{
    Router,
    body::Body,
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request::Parts},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use framework_durable::{
    Leadership,
    proxy::{FORWARDED_FOR, Leader, Proxy, find_leader},
};
use marathon_lite_core::secrets::Kind;
use proffer_server::{gate::Caller, serve::Peer};
use prometheus_client::registry::Registry;
use request::{call::Answered, query::Query};
use serde_json::Value;
use std::sync::Arc;

/// Where clients find who leads.
pub(crate) const LEADER: HeaderName = HeaderName::from_static("x-marathon-leader");

/// What the server says of its own settings.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerSettings {
    pub(crate) framework_name: String,
    pub(crate) http_port: u16,
    /// `marathon_config` of `/v2/info`.
    pub(crate) marathon_config: Value,
    /// `zookeeper_config` of `/v2/info`.
    pub(crate) zookeeper_config: Value,
    /// The largest body taken.
    pub(crate) body_bytes_max: usize,
    /// Which pages of other sites may ask.
    pub(crate) allowed_origins: Vec<String>,
}

/// What answers are made from. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) leadership: Arc<Leadership<Term>>,
    pub(crate) shown: Arc<ServerSettings>,
    pub(crate) metrics: Arc<Registry>,
    pub(crate) counts: Arc<Metrics>,
    /// Passes requests on to the leader.
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) dry_runs: DryRunContext,
    pub(crate) cipher: crate::cipher::Cipher,
}

impl Api {
    /// Makes a long answer on a thread of its own, so that short ones need not wait for it.
    async fn write(&self, answer: impl FnOnce() -> Answered + Send + 'static) -> Answered {
        match tokio::task::spawn_blocking(answer).await {
            Ok(answered) => answered,
            Err(error) => {
                tracing::error!(%error, "cannot build an answer");
                Err(Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "cannot build the answer"))
            }
        }
    }
}

/// The routes. There is one: ids have slashes, and clients add more of them.
pub(crate) fn router(api: Api) -> Router {
    Router::new().fallback(serve).with_state(api)
}

async fn serve(State(api): State<Api>, request: Request) -> Response {
    let origin = request.headers().get(header::ORIGIN).cloned();
    let (parts, body) = request.into_parts();
    let scheme = request::call::scheme(&Caller::of(&parts.extensions));
    // Marathon's clients print an error's body unchanged. Only `proffer` uses this route and this flag.
    let lists_allowed = parts.uri.path() == "/v2/apply"
        || Query::parse(parts.uri.query().unwrap_or_default()).flag("allowedValues", false);
    let mut response = Box::pin(answer(&api, parts, body)).await.unwrap_or_else(|mut failure| {
        if !lists_allowed {
            failure.body.remove_allowed_values();
        }
        failure.into_response()
    });
    api.counts.on_response(response.status());
    decorate(&api, scheme, origin.as_ref(), response.headers_mut());
    response
}

/// What stands in every answer.
fn decorate(api: &Api, scheme: &str, origin: Option<&HeaderValue>, headers: &mut HeaderMap) {
    let fixed = [
        (header::CACHE_CONTROL, "no-cache, no-store, must-revalidate"),
        (header::PRAGMA, "no-cache"),
        (header::EXPIRES, "0"),
        (header::X_FRAME_OPTIONS, "DENY"),
        (header::X_XSS_PROTECTION, "1; mode=block"),
    ];
    for (name, value) in fixed {
        headers.insert(name, HeaderValue::from_static(value));
    }
    if api.leadership.term().is_some()
        && let Ok(leader) = HeaderValue::from_str(&format!("{scheme}://{}", api.leadership.address()))
    {
        headers.insert(LEADER, leader);
    }
    let allowed = |origin: &&HeaderValue| {
        api.shown.allowed_origins.iter().any(|one| one == "*" || one.as_bytes() == origin.as_bytes())
    };
    if let Some(origin) = origin.filter(allowed) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
        let methods = HeaderValue::from_static("GET, POST, PUT, PATCH, DELETE, OPTIONS");
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, methods);
        let allowed = HeaderValue::from_static("Accept, Authorization, Content-Type, Last-Event-ID");
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, allowed);
        headers.append(header::VARY, HeaderValue::from_static("Origin"));
    }
}

async fn answer(api: &Api, parts: Parts, body: Body) -> Answered {
    if parts.method == Method::OPTIONS {
        return Ok(([(header::ALLOW, "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")], "").into_response());
    }
    let mut call = Call::of(&parts);
    if let Some(answered) = system::of_any_instance(api, &call) {
        return answered;
    }
    if call.segments.first().is_none_or(|first| first != "v2") {
        return Err(Failure::no_such_address());
    }
    let term = match find_leader(&api.leadership).await? {
        Leader::Here(term) => term,
        Leader::At(address) => {
            // The clients of a reverse proxy may not reach the leader's own address.
            let is_redirected = matches!(call.parts()[1..], ["events", ..] | ["network", "events"])
                && !proffer_server::origin_check::proxy::is_passed_on(&parts.headers);
            return Ok(api.proxy.pass_on(&api.leadership, &address, is_redirected, parts, body).await?);
        }
    };
    if let Some(reader) = crate::balancers::reader(&call) {
        term.balancers.note_read(reader, crate::clock::timestamp());
    }
    if crate::balancers::asks_for_routes(&call) && term.view().restore.holds_balancers() {
        return Err(Failure::unavailable("the apps were restored from a backup, and their instances do not serve yet"));
    }
    call.body = request::body::read(&call, body, api.shown.body_bytes_max).await?;
    let version = parts.version;
    match call.segments.get(1).map(String::as_str) {
        Some("acme") if call.segments.len() == 2 => acme::answer(&term, &call),
        Some("certificates") => acme::certificates(&term, &call),
        Some("apps") => apps::answer(api, &term, &call).await,
        Some("apply") => apply::answer(api, &term, &call).await,
        Some("dry-run" | "rehearsal") => dry_run::answer(api, &term, &call).await,
        Some("network") => network::answer(api, &term, &call, version).await,
        Some("explain") => explain::answer(&api.dry_runs, &term, &call).await,
        Some("groups") => groups::answer(api, &term, &call).await,
        Some("deployments") => deployments::answer(&term, &call).await,
        Some("tasks") => tasks::answer(api, &term, &call).await,
        Some("queue") => queue::answer(&term, &call).await,
        Some("events") => events::answer(&term, &call, version),
        Some("eventSubscriptions") => events::subscriptions::answer(&term, &call).await,
        Some("secrets") => secrets::answer(api, &term, &call, Kind::Secret).await,
        Some("configs") => secrets::answer(api, &term, &call, Kind::Config).await,
        Some("secret-values") => secrets::value(api, &term, &call, Kind::Secret).await,
        Some("config-values") => secrets::value(api, &term, &call, Kind::Config).await,
        Some("secret-holds") if call.segments.len() == 2 => secrets::hold(&term, &call).await,
        Some("rollback") => rollback::answer(&term, &call).await,
        Some("plugins") => system::plugins(&call),
        Some("info") if call.segments.len() == 2 => system::info(api, &term, &call),
        Some("leader") if call.segments.len() == 2 => system::leader(api, &term, &call).await,
        Some("load") if call.segments.len() == 2 => scaling::load(&term, &call).await,
        Some("rebalance") => scaling::rebalance(api, &term, &call).await,
        Some("volumes") => volumes::answer(&term, &call).await,
        Some("pods") => pods::answer(&term, &call).await,
        _ => Err(Failure::no_such_address()),
    }
}

impl Call {
    /// A request whose body is not read yet.
    pub(crate) fn of(parts: &Parts) -> Self {
        // The server leaves the body of an answer to HEAD out.
        let method = if parts.method == Method::HEAD { Method::GET } else { parts.method.clone() };
        let uri = parts.uri.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string);
        Self {
            method,
            segments: request::path::of_request(parts.uri.path()),
            query: Query::parse(parts.uri.query().unwrap_or_default()),
            uri,
            headers: parts.headers.clone(),
            body: Bytes::new(),
            client: client(parts),
            caller: Caller::of(&parts.extensions),
        }
    }
}

/// Who asks: whom proxies name, or else who is connected.
fn client(parts: &Parts) -> String {
    let forwarded = parts.headers.get(FORWARDED_FOR).and_then(|value| value.to_str().ok());
    let first = forwarded.and_then(|list| list.split(',').next()).map(str::trim).filter(|first| !first.is_empty());
    let peer = || parts.extensions.get().map_or_else(|| "unknown".to_owned(), |Peer(peer)| peer.ip().to_string());
    first.map_or_else(peer, str::to_owned)
}

/// An answer of the core that does not belong to the question, which is a fault of this program.
fn unexpected() -> Failure {
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "internal error: the answer does not match the request")
}
