//! The web pages: apps, pods, deployments, secrets and certificates.
//!
//! Pages are built from the view, as far as the caller sees it. Actions are the commands of the REST API. A standby passes
//! every request on to the leader.

mod actions;
mod app;
mod apps;
mod certificates;
mod definition;
mod deployment;
mod deployments;
mod editor;
mod instances;
mod output;
mod requests;
mod secrets;
mod state;
mod volumes;

use crate::{
    api::{Call, DryRunContext, VisibleView, demand_line},
    clock,
    leader::term::Term,
};
use axum::{
    Router,
    extract::{Request, State},
    http::Method,
    middleware::{self, Next},
    response::{IntoResponse, Response},
};
use framework_durable::{
    Leadership,
    proxy::{Leader, Proxy, RequestError, find_leader},
};
use futures::StreamExt;
use marathon_lite_core::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
};
use proffer_proto::v1;
use proto_types::{
    problem::Problem,
    subject::{Subject, SubjectKind},
};
use std::sync::Arc;
use web_console::{
    Area, Body, Cell, Cluster, Failure, Fields, Frame, Page, PageRequest, Section,
    places::{self, MARATHON},
};

/// The lists of this server, with their paths.
const TABS: [(&str, &str); 4] = [
    ("Apps and pods", "/ui/"),
    ("Deployments", "/ui/deployments"),
    ("Secrets", "/ui/secrets"),
    ("Certificates", "/ui/certificates"),
];

/// What the pages are made from. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) leadership: Arc<Leadership<Term>>,
    /// Passes requests on to the leader.
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) cluster: Cluster,
    pub(crate) dry_runs: DryRunContext,
}

/// One request, with everything that its page needs.
struct PageContext<'a> {
    page_request: &'a PageRequest,
    view: VisibleView,
    now: Timestamp,
    frame: Frame,
    cluster: &'a Cluster,
    /// The problems that keep requests from apps, the worst first. Load balancers report them to the master.
    traffic: Vec<v1::Problem>,
}

/// Adds the pages to the routes of the API. Both split a path in the same way as the gate.
pub(crate) fn around(api: Router, console: Console) -> Router {
    api.layer(middleware::from_fn_with_state(console, intercept)).merge(web_console::router())
}

async fn intercept(State(console): State<Console>, request: Request, next: Next) -> Response {
    if request.uri().path().starts_with("/v2/") {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    let call = Call::of(&parts);
    let is_page = match call.parts().as_slice() {
        // Programs still get the redirect to `/v2/info` from `/` and `/ui`.
        [] | ["ui"] => call.method == Method::GET && (call.accepts("text/html") || parts.uri.path() == "/ui/"),
        ["ui", ..] => call.method != Method::OPTIONS,
        _ => false,
    };
    if !is_page {
        return next.run(Request::from_parts(parts, body)).await;
    }
    let answered = match find_leader(&console.leadership).await {
        Ok(Leader::Here(term)) => Box::pin(console.answer(&term, &call, &PageRequest::of(&parts), body)).await,
        // Streams are passed on too, because a page may only connect to its own server.
        Ok(Leader::At(leader)) => {
            console.proxy.pass_on(&console.leadership, &leader, false, parts, body).await.map_err(unanswered)
        }
        Err(why) => Err(unanswered(why)),
    };
    answered.into_response()
}

fn unanswered(RequestError { status, message, .. }: RequestError) -> Failure {
    Failure::new(status, message)
}

impl Console {
    async fn answer(
        &self,
        term: &Term,
        call: &Call,
        page_request: &PageRequest,
        body: axum::body::Body,
    ) -> Result<Response, Failure> {
        let parts = call.parts();
        let context = || self.context(term, call, page_request);
        match (call.method.as_str(), parts.get(1..).unwrap_or_default()) {
            ("GET", []) => Ok(apps::page(&context().await).await),
            ("GET", ["apps", path @ ..]) => {
                let id = call.readable_group(term, path_id(&path.join("/"))?)?;
                if id.is_root() || term.view().root.group(&id).is_some() {
                    return Ok(web_console::go_to(&group_path(&id)));
                }
                let id = call.readable(term, id)?;
                let (context, demand) = tokio::join!(context(), demand_line(&self.dry_runs, term, call, &id));
                app::page(&context, &id, demand).await
            }
            ("GET", ["deployments"]) => Ok(deployments::page(&context().await)),
            ("GET", ["deployments", id]) => deployment::page(&context().await, &term.view(), id).await,
            ("GET", ["secrets"]) => secrets::page(&context().await, term, call).await,
            ("GET", ["certificates"]) => Ok(certificates::page(&context().await, term, call)),
            ("GET", ["changes"]) => {
                let ticks = web_console::ticks(self.leadership.changes()).take_until(term.over().cancelled_owned());
                Ok(web_console::changes([ticks.boxed()]))
            }
            ("GET", ["output"]) => output::follow(&self.cluster, &call.view(term), page_request).await,
            ("GET", ["editor"]) => editor::open(&context().await, call),
            ("POST", ["actions", "apply"]) => {
                let fields = Fields::posted(body).await?;
                editor::submit(&context().await, term, call, &self.dry_runs, &fields).await
            }
            ("POST", ["actions", name]) => actions::carry_out(term, call, name, &Fields::posted(body).await?).await,
            _ => Err(Failure::not_found("there is no such page")),
        }
    }

    async fn context<'a>(&'a self, term: &Term, call: &Call, page_request: &'a PageRequest) -> PageContext<'a> {
        let mut frame = self.cluster.frame("marathon-lite", page_request).await;
        let view = call.view(term);
        frame.places = frame.places.seen_from(MARATHON, view.framework.as_ref().map_or("", |id| id.as_str()));
        let traffic = self.cluster.traffic_problems().await;
        PageContext { page_request, view, now: clock::timestamp(), frame, cluster: &self.cluster, traffic }
    }
}

impl PageContext<'_> {
    fn render(&self, page: &Page) -> Response {
        page.render(&self.frame, Area::Services, self.page_request)
    }

    /// The framework's id. Empty: it has never subscribed.
    fn framework(&self) -> &str {
        self.view.framework.as_ref().map_or("", |id| id.as_str())
    }

    /// The section with these problems. A page leaves it out if there are none.
    fn problems(&self, problems: impl IntoIterator<Item = Problem>) -> Section {
        let problems: Vec<v1::Problem> = problems.into_iter().map(Into::into).collect();
        Section::new("", Body::problems(&problems, &self.frame.places))
    }

    /// The problems with the traffic of an app or pod, or of all that the viewer sees.
    fn traffic(&self, only: Option<&PathId>) -> Vec<v1::Problem> {
        let is_meant = |subject: &v1::Subject| {
            subject.kind == SubjectKind::App.name()
                && ["", self.framework()].contains(&subject.framework_id.as_str())
                && only.is_none_or(|id| id.as_str() == subject.id)
                && PathId::parse(&subject.id).is_ok_and(|id| RunSpec::find(&self.view.root, &id).is_some())
        };
        self.traffic.iter().filter(|problem| problem.subjects.iter().any(is_meant)).cloned().collect()
    }

    /// The section with these problems, without those that also name an app that the viewer may not see.
    fn traffic_section(&self, problems: &[v1::Problem]) -> Section {
        let shown = problems.iter().filter(|problem| problem.subjects.iter().all(|subject| self.shows(subject)));
        Section::new("", Body::problems(shown, &self.frame.places))
    }

    fn shows(&self, subject: &v1::Subject) -> bool {
        subject.kind != SubjectKind::App.name()
            || PathId::parse(&subject.id).is_ok_and(|id| self.view.visibility.shows(&id))
    }

    /// The latest events of an object, without those that also name an app that the viewer may not see.
    async fn events(&self, subject: &Subject) -> Result<Vec<v1::HistoryEvent>, web_console::MasterError> {
        let mut events = self.cluster.events(Section::timeline_request(subject)).await?;
        events.retain(|event| event.subjects.iter().all(|subject| self.shows(subject)));
        Ok(events)
    }

    fn timeline(&self, subject: &Subject, events: &Result<Vec<v1::HistoryEvent>, web_console::MasterError>) -> Section {
        Section::timeline(subject, events.as_deref(), &self.frame.places)
    }
}

/// The id of an app, pod or group in an address or a form.
fn path_id(text: &str) -> Result<PathId, Failure> {
    let id = PathId::parse(&format!("/{}", text.trim_start_matches('/')));
    id.map_err(|error| Failure::not_found(format!("this is not the path of an app: {error}")))
}

/// The path of the page of an app, pod or deployment.
fn page_path(kind: SubjectKind, id: &str) -> String {
    places::path(kind, "", id).unwrap_or_default()
}

/// The path of the list with the apps and pods of a group.
fn group_path(group: &PathId) -> String {
    if group.is_root() { "/ui/".to_owned() } else { format!("/ui/?q={}", places::encode(&format!("{group}/"))) }
}

fn app_link(id: &PathId) -> Cell {
    Cell::link(id.as_str(), page_path(SubjectKind::App, id.as_str()))
}
