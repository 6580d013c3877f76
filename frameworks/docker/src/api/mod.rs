//! Docker's Engine API, the route for node executors, and the web page. A standby passes requests on to the leader.

mod call;
mod cluster;
mod console;
mod containers;
mod dispatch;
mod failure;
mod images;
mod in_flight;
mod networks;
mod records;
mod routes;
mod system;
mod volumes;

pub(crate) use call::{Call, body};
pub(crate) use console::Console;
pub(crate) use containers::Execs;
pub(crate) use failure::Failure;
pub(crate) use images::{BuildKitClaims, Copies};
pub(crate) use in_flight::InFlight;
pub(crate) use records::is_id;
pub use routes::routes;
pub(crate) use volumes::{
    caches::{CopyLocks, collect as collect_caches},
    is_shared as is_shared_volume,
};

use crate::term::Term;
use axum::{
    Extension, Router,
    extract::{Request, State},
    http::HeaderMap,
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use docker_front_core::Key;
use framework_durable::{
    Leadership,
    proxy::{Leader, Proxy, find_leader},
};
use proffer_server::{gate::OnBehalfOf, origin_check::OriginCheck};
use prometheus_client::registry::Registry;
use proto_types::{AgentId, Principal};
use std::sync::Arc;

/// What answers are made from. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) leadership: Arc<Leadership<Term>>,
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) metrics: Arc<Registry>,
    pub(crate) console: Console,
}

/// The agent of the container from which a request comes, among its extensions.
#[derive(Clone)]
struct Inside(AgentId);

pub(crate) fn router(api: Api, guard: OriginCheck) -> Router {
    // Containers get Docker's API only, behind the same gate as everybody.
    let for_containers =
        proffer_server::serve::guarded(guard, Router::new().fallback(dispatch::answer).with_state(api.clone()));
    console::router()
        .merge(cluster::router())
        .route_layer(middleware::from_fn_with_state(api.clone(), forward_to_leader))
        .merge(web_console::router())
        .route(crate::tunnel::PATH, get(link).layer(Extension(for_containers)))
        .route("/health", get(async || "ok\n"))
        .route("/metrics", get(metrics))
        .method_not_allowed_fallback(dispatch::answer)
        .fallback(dispatch::answer)
        .with_state(api)
}

impl Api {
    async fn pass_on(&self, leader: &str, request: Request) -> Result<Response, Failure> {
        let (parts, body) = request.into_parts();
        Ok(Box::pin(self.proxy.pass_on(&self.leadership, leader, false, parts, body)).await?)
    }
}

async fn forward_to_leader(State(api): State<Api>, mut request: Request, next: Next) -> Result<Response, Failure> {
    match find_leader(&api.leadership).await? {
        Leader::Here(term) => {
            request.extensions_mut().insert(term);
            Ok(next.run(request).await)
        }
        Leader::At(leader) => api.pass_on(&leader, request).await,
    }
}

/// Takes the connection of a node executor. Its secret only holds for the term that has invited it.
async fn link(State(api): State<Api>, Extension(for_containers): Extension<Router>, request: Request) -> Response {
    let Some(term) = api.leadership.term() else {
        return Failure::not_leader().into_response();
    };
    term.engines.accept(request, |agent, key| {
        let view = term.view();
        let container = view.containers.get(&Key(key.to_owned())).filter(|container| container.agent == *agent)?;
        let owner = OnBehalfOf(Principal::new(container.owner.as_str()).ok()?);
        Some(for_containers.layer(Extension(owner)).layer(Extension(Inside(agent.clone()))))
    })
}

async fn metrics(State(api): State<Api>, headers: HeaderMap) -> Response {
    proffer_server::metrics::answer(&api.metrics, &headers)
}
