//! The front's web page: the caller's containers, and the agents' engines.

use super::{Api, Failure};
use crate::term::Term;
use access::Permission;
use axum::{Extension, Router, extract::State, response::Response, routing::get};
use docker_front_core::{Container, ContainerState, Node, View};
use framework_durable::Problems;
use proffer_proto::v1;
use proffer_server::gate::{Need, Route};
use proto_types::{
    subject::{Subject, SubjectKind},
    wording::{bytes, count, cpus},
};
use std::{cmp::Reverse, sync::Arc};
use web_console::{
    Area, Body, Cell, Cluster, Filter, Frame, List, Page, PageRequest, Places, Section, Tone, places::DOCKER,
};

/// The handler checks the permission, because either `view` or `docker` is enough.
pub(super) const ROUTES: [Route; 2] = [Route::new("GET", "/", Need::Caller), Route::new("GET", "/ui", Need::Caller)];

/// What the page is made from, besides the view. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) cluster: Cluster,
    pub(crate) problems: Problems,
}

/// The pages that the leader answers.
pub(super) fn router() -> Router<Api> {
    Router::new()
        .route("/", get(page))
        .route("/ui", get(page))
        .route("/ui/", get(page))
        .route("/ui/changes", get(changes))
}

/// The stream ends with the term, so that the page finds the next leader.
async fn changes(State(api): State<Api>, Extension(term): Extension<Arc<Term>>) -> Response {
    web_console::changes([web_console::ticks(term.views()), web_console::ticks(api.console.problems)])
}

async fn page(
    State(api): State<Api>,
    Extension(term): Extension<Arc<Term>>,
    request: PageRequest,
) -> Result<Response, Failure> {
    let caller = &request.caller;
    if !caller.may(&Permission::View) {
        caller.require(&Permission::Docker)?;
    }
    let frame = Box::pin(api.console.cluster.frame(DOCKER, &request)).await;
    let view = term.view();
    let framework = view.framework.as_ref().map_or("", |id| id.as_str());
    let frame = Frame { places: frame.places.seen_from(DOCKER, framework), ..frame };
    let places = &frame.places;
    let sees =
        |container: &&Container| caller.may(&Permission::Operate) || container.owner == caller.principal.as_str();
    let mut containers: Vec<&Container> = view.containers.values().map(|one| &**one).filter(sees).collect();
    containers.sort_by_key(|container| (!container.state.runs(), Reverse(container.created_ms)));
    let columns = ["Container", "State", "Owner", "Agent", "Image", "Ports", "CPUs", "Memory", "Created"];
    let list =
        List::new(&request, &columns, "There are no containers. Run proffer docker connect, and then docker run.");
    let admits = |filter: &Filter, one: &&Container| {
        filter.admits(&[&one.name, &one.owner, &one.image, one.state.name(), view.hostname(&one.agent)])
    };
    let containers = list.of(containers, admits, |container| container_row(&view, places, container));
    let rows = view.nodes.values().map(|node| engine_row(places, node));
    let engines =
        Body::table(&["Agent", "State", "Docker", "Claims"], rows, "The front connects at its first request.");
    // They name other users' containers.
    let problems = if caller.may(&Permission::View) { api.console.problems.borrow().to_vec() } else { Vec::new() };
    let problems: Vec<v1::Problem> = problems.into_iter().map(Into::into).collect();
    let page = Page::new("Containers");
    let page = match (view.subscribed, problems.len()) {
        (false, _) => page.state(Tone::Bad, "no master").summary("No container can start until a master leads"),
        (true, 0) if caller.may(&Permission::View) => page.state(Tone::Good, "no problems"),
        (true, 0) => page,
        (true, found) => page.state(Tone::Warn, count(found as u64, "problem")),
    };
    let page = page
        .section(Section::new("Problems", Body::problems(&problems, places)))
        .section(Section::new("Containers", containers))
        .section(Section::new("Engines", engines));
    Ok(page.render(&frame, Area::Containers, &request))
}

fn container_row(view: &View, places: &Places, container: &Container) -> Vec<Cell> {
    let task = |task: &str| Subject { framework: view.framework.clone(), ..Subject::new(SubjectKind::Task, task) };
    let claim = container.claim.as_ref().and_then(|claim| places.page(&task(claim.task.as_str()).into()));
    let state = match container.state {
        _ if view.ready(&container.agent).is_err() => Cell::state(Tone::Warn, "agent away"),
        state @ ContainerState::Running => Cell::state(Tone::Good, state.name()),
        state => Cell::text(state.name()),
    };
    let ports: Vec<String> = (container.ports.iter())
        .map(|port| format!("{} to {}/{}", port.host_port, port.container_port, port.protocol.name()))
        .collect();
    vec![
        Cell::text(&container.name).to(claim),
        state,
        Cell::text(&container.owner),
        agent_link(places, container.agent.as_str(), view.hostname(&container.agent)),
        Cell::text(&container.image),
        Cell::text(ports.join(", ")),
        Cell::number(cpus(container.amounts.millicpus)),
        Cell::number(bytes(container.amounts.mem.saturating_mul(1 << 20))),
        Cell::time(container.created_ms),
    ]
}

fn engine_row(places: &Places, node: &Node) -> Vec<Cell> {
    let state = match node.why_unavailable() {
        None => Cell::state(Tone::Good, "ready"),
        Some(trouble) => Cell::state(Tone::Warn, "not ready").note(trouble),
    };
    let version = Cell::text(node.engine.version["Version"].as_str().unwrap_or_default());
    vec![agent_link(places, node.id.as_str(), &node.hostname), state, version, Cell::number(node.claims)]
}

fn agent_link(places: &Places, agent: &str, hostname: &str) -> Cell {
    Cell::text(hostname).to(places.page(&Subject::new(SubjectKind::Agent, agent).into()))
}
