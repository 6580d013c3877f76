//! The pages of haproxy-gen: its problems and state, its services, and their servers.

use crate::{
    console::{self, Console},
    status::{PublishedStatus, Report, Service, Status},
};
use axum::{Router, extract::State, response::Response, routing::get};
use haproxy_gen_core::model::{Server, ServerState};
use proto_types::{
    problem::Severity,
    subject::{Subject, SubjectKind},
    wording::count,
};
use std::{net::SocketAddr, sync::Arc};
use web_console::{Area, Body, Cell, Filter, List, Page, PageRequest, Places, Section, Tone};

pub(crate) const SERVERS: &str = "/ui/servers";

const TABS: [(&str, &str); 2] = [("Services", "/"), ("Servers", SERVERS)];

/// The most reports on the page. `/status` has all.
const REPORTS_MAX: usize = 100;

/// Shown instead of a list until the source has answered.
const NOT_KNOWN: &str = "Marathon has not answered yet, so the apps are not known.";

type Shared = State<(Console, Arc<PublishedStatus>)>;

pub(crate) fn router(console: Console, published: Arc<PublishedStatus>) -> Router {
    let changes =
        |State((console, published)): Shared| async move { console.changes(web_console::ticks(published.watch())) };
    let pages = Router::new().route("/", get(services)).route(SERVERS, get(servers)).route("/ui/changes", get(changes));
    pages.merge(web_console::router()).with_state((console, published))
}

async fn services(State((console, published)): Shared, request: PageRequest) -> Response {
    let frame = console.frame(&request).await;
    let status = published.read();
    let columns = ["App", "Servers", "Service port", "Host names", "Backend"];
    let passes = |filter: &Filter, service: &&Service| {
        filter.admits(&[&service.app, &service.name, &service.vhosts.join(" "), &servers_of(service).1])
    };
    let row = |service: &Service| {
        let (mut tone, servers) = servers_of(service);
        if let Some(problem) = status.problems.iter().find(|one| one.subjects.iter().any(|app| app.id == service.app)) {
            tone = if problem.severity == Severity::Critical { Tone::Bad } else { Tone::Warn };
        }
        let query = web_console::places::encode(&service.name);
        vec![
            app(&service.app, &frame.places),
            Cell::state(tone, servers).to(Some(format!("{SERVERS}?q={query}"))),
            Cell::text(service.port.to_string()),
            Cell::text(service.vhosts.join(", ")),
            Cell::code(&service.name),
        ]
    };
    let list = List::new(&request, &columns, "No app has a port for HAProxy.").of(&status.services, passes, row);
    let mut page = top(&status, "Services", &frame.places).section(Section::new("State", facts(&status)));
    page = page.section(Section::new("Services", if_known(&status, list)));
    if !status.reports.is_empty() {
        page = page.section(reports(&status.reports, &frame.places));
    }
    page.render(&frame, Area::Other, &request)
}

async fn servers(State((console, published)): Shared, request: PageRequest) -> Response {
    let frame = console.frame(&request).await;
    let status = published.read();
    let servers = status.services.iter().flat_map(|service| service.servers.iter().map(move |one| (service, one)));
    let address = |server: &Server| SocketAddr::new(server.address, server.port).to_string();
    let passes = |filter: &Filter, (service, server): &(&Service, &Server)| {
        filter.admits(&[&address(server), state(server).1, &service.app, &service.name, &server.task.0])
    };
    let row = |(service, server): (&Service, &Server)| {
        let (tone, state) = state(server);
        vec![
            Cell::code(address(server)),
            Cell::state(tone, state),
            app(&service.app, &frame.places),
            Cell::number(server.weight),
            Cell::text(&server.task.0),
        ]
    };
    let columns = ["Address", "State", "App", "Weight", "Task"];
    let list = List::new(&request, &columns, "No instance gets traffic.").of(servers, passes, row);
    let page = top(&status, "Servers", &frame.places).section(Section::new("Servers", if_known(&status, list)));
    page.render(&frame, Area::Other, &request)
}

fn top(status: &Status, tab: &str, places: &Places) -> Page {
    let ready: usize = status.services.iter().map(|service| service.ready).sum();
    let summary =
        format!("{}, {}", count(status.services.len() as u64, "service"), count(ready as u64, "ready server"));
    let page = console::page("Load balancer", &status.problems, status.source.apps.is_some(), places).tabs(&TABS, tab);
    if status.source.apps.is_some() { page.summary(summary) } else { page }
}

fn if_known(status: &Status, list: Body) -> Body {
    if status.source.apps.is_some() { list } else { Body::down(NOT_KNOWN) }
}

fn facts(status: &Status) -> Body {
    let configuration = match (&status.error, status.source.apps) {
        (Some(_), _) => Cell::state(Tone::Bad, "outdated"),
        (None, Some(_)) => Cell::state(Tone::Good, "current"),
        (None, None) => Cell::state(Tone::Busy, "waiting for Marathon"),
    };
    let loaded = status.loaded_ms.map_or_else(|| Cell::text("not since haproxy-gen started"), Cell::time);
    Body::facts([
        ("Marathon", console::source(status.source.away.as_deref(), status.source.apps)),
        ("Configuration", configuration.to(Some("/_haproxy_getconfig".to_owned()))),
        ("Last reload", loaded),
    ])
}

fn reports(reports: &[Report], places: &Places) -> Section {
    let row = |report: &Report| {
        let tone = if report.is_left_out { Tone::Bad } else { Tone::Warn };
        let why = Cell::sentence(format!("{}; {}", report.why, report.remedy));
        vec![app(&report.app, places), Cell::code(&report.label), Cell::state(tone, &report.effect), why]
    };
    let table = Body::table(&["App", "Setting", "Effect", "Reason"], reports.iter().take(REPORTS_MAX).map(row), "");
    let all = (reports.len() > REPORTS_MAX).then(|| "/status".to_owned());
    Section::new("Reports", table).note("app settings that are not applied to HAProxy").more("All as JSON", all)
}

fn app(id: &str, places: &Places) -> Cell {
    places.link(Subject::new(SubjectKind::App, id))
}

fn servers_of(service: &Service) -> (Tone, String) {
    match (service.ready, service.draining) {
        (0, 0) => (Tone::Off, "none".to_owned()),
        (ready, 0) => (Tone::Good, format!("{ready} ready")),
        (ready, draining) => (Tone::Busy, format!("{ready} ready, {draining} draining")),
    }
}

fn state(server: &Server) -> (Tone, &'static str) {
    match server.state {
        ServerState::Ready => (Tone::Good, "ready"),
        ServerState::Drain => (Tone::Busy, "draining"),
        ServerState::Maintenance => (Tone::Off, "maintenance"),
    }
}
