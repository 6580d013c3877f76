//! The gate in front of every server: it identifies the caller, looks the route up in the server's table, applies the
//! caller's limits, and records changes and refusals.
//!
//! The table says who may call a route at all. What depends on the object, such as the path of an app, is checked by the
//! handler, which finds the [`Caller`] among the request's extensions.

mod audit;
mod caller;
mod denial;
mod failures;
mod identify;
mod routes;
mod streams;
mod usage;

pub use audit::{Event, Outcome};
pub use caller::Caller;
pub use denial::Denial;
pub use identify::{Proof, Verified, Verifier};
pub use routes::{GRPC, Need, Route, Table};

use crate::tls::Keyring;
use audit::Pending;
use axum::{
    extract::{Request, State},
    http::{StatusCode, header},
    middleware::Next,
    response::Response,
};
use failures::Failures;
use routes::Index;
use std::{fmt, sync::Arc};
use usage::Usages;

/// What a gate is made of.
pub struct Parts {
    /// The server's certificate, and the authorities that it trusts.
    pub keyring: Arc<Keyring>,
    /// Says whose a credential is.
    pub verifier: Arc<dyn Verifier>,
    /// All routes of the server.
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
    usages: Usages,
    failures: Failures,
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gate")
    }
}

impl Gate {
    /// A gate of these parts.
    #[must_use]
    pub fn new(parts: Parts) -> Self {
        let routes = Index::new(&parts.table);
        Self(Arc::new(Inner { parts, routes, usages: Usages::default(), failures: Failures::default() }))
    }

    pub(crate) fn keyring(&self) -> &Arc<Keyring> {
        &self.0.parts.keyring
    }

    /// Answers a request that is refused before it reaches its handler.
    async fn refuse(&self, denial: Denial, mut pending: Pending, is_call: bool) -> Response {
        // Whoever keeps failing could fill the log.
        let count = match denial {
            Denial::Unavailable(_) | Denial::Elsewhere(_) => None,
            _ => Some(self.0.failures.count(pending.culprit())),
        };
        pending.refused(&denial, count);
        if let Some(count) = count.filter(|_| matches!(denial, Denial::Unauthenticated(_))) {
            tokio::time::sleep(failures::delay(count)).await;
        }
        denial.response(is_call)
    }
}

/// The layer that a listener puts around everything that it serves.
pub(crate) async fn check(State(gate): State<Gate>, mut request: Request, next: Next) -> Response {
    let kind = request.headers().get(header::CONTENT_TYPE);
    let is_call = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
    let route = gate.0.routes.find(request.method(), request.uri().path());
    // Before the caller is identified, so that no change falls in between.
    let changes = route.filter(|route| route.is_stream).map(|_| gate.0.parts.verifier.changes());
    let (parts, body) = request.into_parts();
    let (caller, denial) = gate.identify(&parts, is_call).await;
    let pending = Pending::new(&gate, &caller, route, &parts);
    let admitted = match route.map_or(Need::Caller, |route| route.need).check(&caller, denial) {
        Ok(()) => gate.0.usages.admit(&caller, changes.is_some()).await,
        Err(denial) => Err(denial),
    };
    let usage = match admitted {
        Ok(usage) => usage,
        Err(denial) => return gate.refuse(denial, pending, is_call).await,
    };
    request = Request::from_parts(parts, usage.counting(body));
    request.extensions_mut().insert(caller.clone());
    let response = match route {
        Some(_) => next.run(request).await,
        None => unlisted(&caller, request, next).await,
    };
    pending.answered(&response);
    match changes {
        Some(changes) => streams::watch(response, usage, gate.outdated(caller, changes, is_call), is_call),
        None => response,
    }
}

/// Answers a request for a route that is not in the table. Whoever may do everything gets the server's own words for
/// that. If the server has such a route after all, every test of it fails here.
async fn unlisted(caller: &Caller, request: Request, next: Next) -> Response {
    let what = format!("{} {}", request.method(), request.uri().path());
    if !caller.permissions.are_all() {
        return denial::problem(StatusCode::NOT_FOUND, &format!("there is no {what}"));
    }
    let response = next.run(request).await;
    if response.status().is_success() && !response.headers().contains_key("grpc-status") {
        return denial::problem(
            StatusCode::INTERNAL_SERVER_ERROR,
            &format!("{what} is missing in the table of routes"),
        );
    }
    response
}
