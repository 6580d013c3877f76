//! The batch framework's web pages. A standby passes all of them on to the leader.

mod actions;
mod cells;
mod elements;
mod fair_share;
mod job;
mod output;
mod queue;
mod submit;
mod usage;

use super::{Api, Failure, caller::Identified, jobs::LeaderTerm};
use crate::{problem_detector::Description, term::Term};
use axum::{
    Extension, Router,
    extract::{FromRequestParts, State},
    http::request::Parts,
    response::Response,
    routing::{get, post},
};
use batch_api::JobId;
use batch_core::{Caller, Job, View};
use framework_durable::Problems;
use proffer_proto::v1;
use proffer_server::gate::{Need, Route};
use proto_types::{problem::Problem, subject::Subject};
use std::{collections::BTreeSet, sync::Arc};
use tokio::sync::watch;
use web_console::{Area, Body, Cluster, Frame, Page, PageRequest, Section, places::BATCH};

/// The pages that list jobs, with their paths.
const TABS: [(&str, &str); 5] = [
    ("Queue", "/ui"),
    ("Arrays", "/ui/arrays"),
    ("Ended", "/ui/jobs"),
    ("Fair shares", "/ui/shares"),
    ("Usage", "/ui/usage"),
];

/// The routes of [`router`]. The core decides which jobs a caller may see and change.
pub(super) const ROUTES: [Route; 14] = [
    Route::new("GET", "/", Need::Caller),
    Route::new("GET", "/ui", Need::Caller),
    Route::new("GET", "/ui/arrays", Need::Caller),
    Route::new("GET", "/ui/jobs", Need::Caller),
    Route::new("GET", "/ui/jobs/{id}", Need::Caller),
    Route::new("GET", "/ui/shares", Need::Caller),
    Route::new("GET", "/ui/usage", Need::Caller),
    Route::new("GET", submit::FORM, Need::Caller),
    Route::new("GET", "/ui/output", Need::Caller).stream(),
    Route::new("POST", submit::ACTION, Need::Caller).changes("submit job"),
    Route::new("POST", actions::CANCEL, Need::Caller).changes("cancel job"),
    Route::new("POST", actions::HOLD, Need::Caller).changes("hold job"),
    Route::new("POST", actions::RELEASE, Need::Caller).changes("release job"),
    Route::new("POST", actions::REQUEUE, Need::Caller).changes("requeue job"),
];

/// What pages are made from, besides the view. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Console {
    /// The way to the master.
    pub(crate) cluster: Cluster,
    pub(crate) problems: Problems,
    /// The agents and limits from which they were found.
    pub(crate) descriptions: watch::Receiver<Description>,
}

/// A request by somebody who may list jobs, with everything that its page is made from. An extractor.
struct PageContext {
    request: PageRequest,
    caller: Caller,
    term: Arc<Term>,
    view: Arc<View>,
    console: Console,
    frame: Frame,
    /// The ids of the agents that do not answer.
    away: BTreeSet<String>,
}

/// The pages that the leader answers.
pub(super) fn router() -> Router<Api> {
    Router::new()
        .route("/", get(queue::unended))
        .route("/ui", get(queue::unended))
        .route("/ui/", get(queue::unended))
        .route("/ui/arrays", get(queue::arrays))
        .route("/ui/jobs", get(queue::ended))
        .route("/ui/jobs/{id}", get(job::show))
        .route("/ui/shares", get(fair_share::list))
        .route("/ui/usage", get(usage::show))
        .route("/ui/output", get(output::follow))
        .route("/ui/changes", get(changes))
        .route(submit::FORM, get(submit::form))
        .route(submit::ACTION, post(submit::submit))
        .route(actions::CANCEL, post(actions::cancel))
        .route(actions::HOLD, post(actions::hold))
        .route(actions::RELEASE, post(actions::release))
        .route(actions::REQUEUE, post(actions::requeue))
}

/// The stream ends with the term, so that the page finds the next leader.
async fn changes(State(api): State<Api>, Extension(term): LeaderTerm) -> Response {
    web_console::changes([web_console::ticks(term.views()), web_console::ticks(api.console.problems)])
}

impl FromRequestParts<Api> for PageContext {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, api: &Api) -> Result<Self, Failure> {
        let Identified(caller) = Identified::from_request_parts(parts, api).await?;
        let term = parts.extensions.get::<Arc<Term>>().cloned();
        let term = term.ok_or_else(|| Failure::unavailable("this instance is not the leader"))?;
        caller.require_lists(&term.view())?;
        let request = PageRequest::of(parts);
        let (frame, away) = tokio::join!(Box::pin(api.console.cluster.frame(BATCH, &request)), term.agents.away());
        let view = term.view();
        let framework = view.framework.as_ref().map_or("", |id| id.as_str());
        let frame = Frame { places: frame.places.seen_from(BATCH, framework), ..frame };
        Ok(Self { request, caller, term, view, console: api.console.clone(), frame, away })
    }
}

impl PageContext {
    /// The framework's id. Empty if it has never subscribed.
    fn framework(&self) -> &str {
        self.view.framework.as_ref().map_or("", |id| id.as_str())
    }

    fn sees(&self, job: &Job) -> bool {
        self.caller.sees(&self.view, job)
    }

    /// The problems that the viewer may see. All jobs of a problem have one owner, and one without jobs is about everybody.
    fn problems(&self) -> Vec<Problem> {
        let is_seen = |problem: &&Problem| match problem.subjects.first() {
            Some(subject) => job_of(subject).and_then(|id| self.view.jobs.get(&id)).is_some_and(|job| self.sees(job)),
            None => self.caller.sees_all(),
        };
        self.console.problems.borrow().iter().filter(is_seen).cloned().collect()
    }

    /// The section with these problems, which is left out if there are none.
    fn problem_section(&self, problems: &[Problem]) -> Section {
        let problems: Vec<v1::Problem> = problems.iter().cloned().map(Into::into).collect();
        Section::new("Problems", Body::problems(&problems, &self.frame.places))
    }

    fn render(&self, page: &Page) -> Response {
        page.render(&self.frame, Area::Jobs, &self.request)
    }
}

/// The job that a problem's subject names.
fn job_of(subject: &Subject) -> Option<JobId> {
    subject.id.parse().ok()
}

/// The problem that names this job.
fn problem_of<'a>(problems: &'a [Problem], job: &Job) -> Option<&'a Problem> {
    problems.iter().find(|problem| problem.subjects.iter().any(|subject| job_of(subject) == Some(job.id)))
}
