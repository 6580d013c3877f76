//! haproxy-gen's HTTP API: its own routes, and those of marathon-lb by which tools see whether a load balancer has
//! caught up.

mod events;
pub(crate) mod pages;
mod redaction;

use crate::{
    haproxy::{files::Files, master::Master},
    status::PublishedStatus,
};
use access::Permission;
use axum::{
    Extension, Json, Router,
    extract::State,
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::get,
};
use haproxy_gen_core::render::Map;
use proffer_server::{
    gate::{Caller, Need, Route, Table},
    shutdown::CancellationToken,
    web::Problem,
};
use prometheus_client::registry::Registry;
use std::sync::Arc;

#[derive(Clone)]
pub(crate) struct WebState {
    pub(crate) published: Arc<PublishedStatus>,
    pub(crate) files: Files,
    pub(crate) master: Master,
    /// Ends streams.
    pub(crate) stop: CancellationToken,
}

#[must_use]
pub fn routes() -> Table {
    let page = |path| Route::new("GET", path, Need::View);
    let own = [
        page("/"),
        page(pages::SERVERS),
        Route::new("GET", "/_haproxy_health_check", Need::Nothing),
        page("/status"),
        page("/_haproxy_status"),
        page("/_haproxy_events").stream(),
        page("/_haproxy_getconfig"),
        page("/_haproxy_getvhostmap"),
        page("/_haproxy_getappmap"),
        page("/_haproxy_getpids"),
    ];
    Table::new(&[&own[..], &web_console::ROUTES].concat())
}

pub(crate) fn router(state: WebState, metrics: Arc<Registry>) -> Router {
    let map = |map| get(move |State(state): State<WebState>| async move { text(state.files.read_map(map)) });
    let own = Router::new()
        .route("/status", get(status))
        .route("/_haproxy_status", get(status))
        .route(
            "/_haproxy_events",
            get(|State(state): State<WebState>| async move { events::follow(&state.published, state.stop) }),
        )
        .route("/_haproxy_health_check", get(health))
        .route("/_haproxy_getconfig", get(config))
        .route("/_haproxy_getvhostmap", map(Map::Domains))
        .route("/_haproxy_getappmap", map(Map::Apps))
        .route("/_haproxy_getpids", get(pids));
    own.with_state(state).merge(proffer_server::web::router(metrics))
}

async fn status(State(state): State<WebState>) -> Response {
    Json(&*state.published.read()).into_response()
}

/// The configuration, with its secrets only for operators.
async fn config(State(state): State<WebState>, Extension(caller): Extension<Caller>) -> Response {
    let shown = |config: String| match caller.may(&Permission::Operate) {
        true => config,
        false => redaction::without_secrets(&config),
    };
    text(state.files.read_config().map(|config| config.map(shown)))
}

async fn health(State(state): State<WebState>) -> Response {
    match state.master.processes().await {
        Ok(processes) if !processes.workers.is_empty() => StatusCode::OK.into_response(),
        Ok(_) => unavailable("HAProxy has no worker".to_owned()),
        Err(error) => unavailable(proffer_client::exit::chain(&error)),
    }
}

/// The processes that serve. More than one: some still finish what they had before a reload.
async fn pids(State(state): State<WebState>) -> Response {
    match state.master.processes().await {
        Ok(processes) => {
            let workers = processes.workers.iter().chain(&processes.old_workers);
            workers.map(|worker| worker.pid.to_string()).collect::<Vec<_>>().join(" ").into_response()
        }
        Err(error) => unavailable(proffer_client::exit::chain(&error)),
    }
}

fn text(read: Result<Option<String>, crate::haproxy::files::Error>) -> Response {
    match read {
        Ok(Some(text)) => text.into_response(),
        Ok(None) => unavailable("there is no configuration yet".to_owned()),
        Err(error) => unavailable(proffer_client::exit::chain(&error)),
    }
}

fn unavailable(message: String) -> Response {
    Problem { status: StatusCode::SERVICE_UNAVAILABLE, field: None, message }.into_response()
}
