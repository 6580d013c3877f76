//! The REST API: JSON below `/v1/jobs`, and at `/v1/nodes` and `/v1/caller`. The web pages are below `/ui`.
//!
//! Reads are answered from the view that the driver published last. Everything else is put to the driver and answered once
//! it is stored. A standby passes requests on to the leader.

mod accounting;
mod archive;
mod audit;
mod body;
mod caller;
mod console;
mod dry_run;
mod failure;
mod jobs;
mod listing;
mod nodes;
mod openapi;
mod pilots;
mod policy;
mod progress;
mod routes;
mod shares;
mod start_estimate;
mod statistics;
mod steps;

pub(crate) use console::Console;
pub(crate) use failure::Failure;
pub use openapi::openapi;
pub use routes::routes;

use crate::term::Term;
use axum::{
    Router,
    extract::{Request, State},
    http::HeaderMap,
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use framework_durable::{
    Leadership,
    proxy::{Leader, Proxy, find_leader},
};
use prometheus_client::registry::Registry;
use std::sync::Arc;

/// What answers are made from. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) leadership: Arc<Leadership<Term>>,
    /// Passes requests on to the leader.
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) metrics: Arc<Registry>,
    pub(crate) console: Console,
}

pub(crate) fn router(api: Api) -> Router {
    let leader_routes = Router::new()
        .route("/v1/jobs", get(jobs::list).post(jobs::submit))
        .route("/v1/jobs/listing", post(listing::jobs))
        .route("/v1/jobs/pilots", post(pilots::plan))
        .route("/v1/jobs/test", post(start_estimate::answer))
        .route("/v1/jobs/{id}", get(jobs::show).delete(jobs::cancel))
        .route("/v1/jobs/{id}/progress", get(progress::wait))
        .route("/v1/jobs/{id}/hold", post(jobs::hold))
        .route("/v1/jobs/{id}/release", post(jobs::release))
        .route("/v1/jobs/{id}/requeue", post(jobs::requeue))
        .route("/v1/jobs/{id}/priority", post(jobs::prioritise))
        .route("/v1/jobs/{id}/steps", post(steps::record))
        .route("/v1/jobs/{id}/update", post(jobs::update))
        .route("/v1/nodes", get(nodes::list))
        .route("/v1/nodes/update", post(nodes::update))
        .route("/v1/policy", get(policy::show).put(policy::apply))
        .route("/v1/shares", get(shares::shares))
        .route("/v1/priorities", get(shares::priorities))
        .route("/v1/statistics", get(statistics::show))
        .route(framework_durable::dry_run::PATH, post(dry_run::answer))
        .route(framework_durable::dry_run::OLD_PATH, post(dry_run::answer))
        .merge(accounting::router())
        .merge(archive::router())
        .merge(console::router())
        .route_layer(middleware::from_fn_with_state(api.clone(), forward_to_leader))
        .route_layer(middleware::from_fn(caller::identify))
        .route_layer(middleware::from_fn(audit::describe));
    Router::new()
        .merge(leader_routes)
        .merge(web_console::router())
        .merge(proffer_server::openapi::router(openapi))
        .route("/v1/caller", get(caller::whoami))
        .route("/health", get(async || "ok\n"))
        .route("/metrics", get(metrics))
        .fallback(async || Failure::unknown_route())
        .with_state(api)
}

/// Has the leader answer.
async fn forward_to_leader(State(api): State<Api>, mut request: Request, next: Next) -> Response {
    match find_leader(&api.leadership).await {
        Ok(Leader::Here(term)) => {
            request.extensions_mut().insert(term);
            next.run(request).await
        }
        Ok(Leader::At(address)) => {
            let (parts, body) = request.into_parts();
            let passed = api.proxy.pass_on(&api.leadership, &address, false, parts, body).await;
            passed.unwrap_or_else(|error| Failure::from(error).into_response())
        }
        Err(error) => Failure::from(error).into_response(),
    }
}

async fn metrics(State(api): State<Api>, headers: HeaderMap) -> Response {
    proffer_server::metrics::answer(&api.metrics, &headers)
}
