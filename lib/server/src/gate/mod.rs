//! The gate in front of every server: it identifies the caller, looks the route up in the server's table, applies the
//! caller's limits, and records changes and refusals.
//!
//! The table says who may call a route at all. What depends on the object, such as the path of an app, is checked by the
//! handler, which finds the [`Caller`] among the request's extensions.

mod audit;
mod caller;
mod denial;
mod failures;
mod hold;
mod identify;
mod rate_limiter;
mod request_body;
mod routes;
mod streams;

pub use crate::handshake::TicketKey;
pub use audit::{Event, Outcome};
pub use caller::Caller;
pub use denial::Denial;
pub use hold::Hold;
pub use identify::{NO_CREDENTIAL, OnBehalfOf, Proof, Verified, Verifier};
pub use routes::{GRPC, Need, Route, Table};

use crate::{handshake::Acceptor, refusal};
use audit::Pending;
use axum::{
    body::Body,
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::Next,
    response::Response,
};
use failures::Failures;
use proffer_client::tls::Keyring;
use proto_types::refusal_code::RefusalCode;
use rate_limiter::{RateLimiter, Usage};
use routes::Index;
use std::{fmt, sync::Arc, time::Duration};

/// How long the body of a refused request is waited for, and how large it may be, to find its object.
const REFUSED_BODY_TIMEOUT: Duration = Duration::from_secs(1);
const REFUSED_BYTES_MAX: usize = 16 * 1024;

/// The longest such object in the audit log.
const OBJECT_CHARACTERS_MAX: usize = 300;

pub struct Parts {
    pub keyring: Arc<Keyring>,
    pub verifier: Arc<dyn Verifier>,
    pub table: Table,
    /// Whether callers without a credential may do everything.
    pub is_insecure: bool,
    /// Takes the entries of the audit log. It must not block.
    pub record: Box<dyn Fn(Event) + Send + Sync>,
}

/// The gate of one server. Cheap to clone.
#[derive(Clone)]
pub struct Gate(Arc<Inner>);

struct Inner {
    parts: Parts,
    routes: Index,
    rate_limiter: RateLimiter,
    failures: Failures,
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gate")
    }
}

impl Gate {
    #[must_use]
    pub fn new(parts: Parts) -> Self {
        let routes = Index::new(&parts.table);
        let rate_limiter = RateLimiter::new(parts.table.stream_factor);
        Self(Arc::new(Inner { parts, routes, rate_limiter, failures: Failures::default() }))
    }

    pub(crate) fn keyring(&self) -> &Arc<Keyring> {
        &self.0.parts.keyring
    }

    pub(crate) fn acceptor(&self) -> Acceptor {
        let verifier = Arc::clone(&self.0.parts.verifier);
        Acceptor::new(Arc::clone(self.keyring()), move || verifier.ticket_key())
    }

    /// Tells the audit log the object of a request that no handler will read.
    async fn name_object(&self, caller: &Caller, path: &str, body: Body) {
        let read = tokio::time::timeout(REFUSED_BODY_TIMEOUT, axum::body::to_bytes(body, REFUSED_BYTES_MAX)).await;
        if let Some(object) = read.ok().and_then(Result::ok).and_then(|body| (self.0.parts.table.object)(path, &body)) {
            caller.set_audit_object(proffer_client::printable::line(&object, OBJECT_CHARACTERS_MAX));
        }
    }
}

/// The layer that a listener puts around everything that it serves.
pub(crate) async fn check(State(gate): State<Gate>, request: Request, next: Next) -> Response {
    let kind = request.headers().get(header::CONTENT_TYPE);
    let is_call = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    let route = gate.0.routes.find(request.method(), request.uri().path());
    let (need, is_stream) = route.map_or((Need::Caller, false), |route| (route.need, route.is_stream));
    // Before the caller is identified, so that no change falls in between.
    let changes = gate.0.parts.verifier.changes();
    let (parts, body) = request.into_parts();
    let (caller, denial) = gate.identify(&parts, is_call).await;
    let pending = Pending::new(&gate, &caller, route, &parts);
    let admitted = match need.check(&caller, denial) {
        Ok(()) => gate.0.rate_limiter.admit(&caller, is_stream).await,
        Err(denial) => Err(denial),
    };
    let usage = match admitted {
        Ok(usage) => usage,
        Err(denial) => {
            let is_final = matches!(denial, Denial::Forbidden(_) | Denial::ExpiredOrWithdrawn { .. });
            if is_final && !is_stream && route.is_some_and(|route| route.action.is_some()) {
                gate.name_object(&caller, parts.uri.path(), body).await;
            }
            return after(pending.refused(&denial), denial.response(is_call)).await;
        }
    };
    let may_lose = need != Need::Nothing && !(caller.is_unchecked() && gate.0.parts.is_insecure);
    // The requests of agents go on for as long as their answers, and end with them.
    let body = if may_lose && need != Need::Agent {
        let checked = streams::CheckedChanges::new(changes.clone());
        request_body::watch(body, checked.clone(), gate.clone().outdated(caller.clone(), checked, is_call))
    } else {
        body
    };
    if may_lose && route.is_some_and(|route| route.is_relayed) {
        let hold = Hold::new(usage, gate.outdated(caller.clone(), streams::CheckedChanges::new(changes), is_call));
        let response = relayed(caller, hold, Request::from_parts(parts, body), next, is_call).await;
        return after(pending.answered(&response), response).await;
    }
    let mut request = Request::from_parts(parts, usage.counting(body));
    request.extensions_mut().insert(caller.clone());
    let response = match route {
        Some(_) => next.run(request).await,
        None => unlisted(&caller, request, next).await,
    };
    let response = after(pending.answered(&response), response).await;
    if !is_stream || !may_lose {
        return response;
    }
    streams::watch(response, usage, gate.outdated(caller, streams::CheckedChanges::new(changes), is_call), is_call)
}

/// Answers a request whose body has no limits. It ends at any point if the caller loses a permission.
async fn relayed(caller: Caller, hold: Hold, mut request: Request, next: Next, is_call: bool) -> Response {
    request.extensions_mut().insert(caller);
    request.extensions_mut().insert(hold.clone());
    tokio::select! {
        response = next.run(request) => streams::watch(response, Usage::default(), hold.cause(), is_call),
        lost = hold.clone().cause() => Denial::Forbidden(lost.to_string()).response(is_call),
    }
}

async fn after(wait: Duration, response: Response) -> Response {
    if !wait.is_zero() {
        tokio::time::sleep(wait).await;
    }
    response
}

/// Answers a request for a route that is not in the table. Whoever may do everything gets the server's own words for
/// that. If the server has such a route after all, every test of it fails here.
async fn unlisted(caller: &Caller, request: Request, next: Next) -> Response {
    let what = format!("{} {}", request.method(), request.uri().path());
    if !caller.permissions.are_all() {
        let response = denial::problem(StatusCode::NOT_FOUND, &format!("there is no {what}"));
        return refusal::with_code(RefusalCode::UnknownRoute, response);
    }
    let response = next.run(request).await;
    if response.status().is_success() && !response.headers().contains_key("grpc-status") {
        return denial::problem(
            StatusCode::INTERNAL_SERVER_ERROR,
            &format!("{what} is missing in the table of routes"),
        );
    }
    if response.status() == StatusCode::NOT_FOUND {
        return refusal::with_code(RefusalCode::UnknownRoute, response);
    }
    response
}
