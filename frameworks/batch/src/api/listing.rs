//! Lists jobs for Slurm's commands.

use super::{Failure, audit, body, caller::Identified};
use crate::term::Term;
use axum::{
    Extension, Json,
    body::Body,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use batch_api::listing::{Listing, Selection};
use batch_core::{Caller, Job, View, listing::admits_job};
use framework_durable::now;
use history::ArchiveFilter;
use std::{sync::Arc, time::Duration};
use tokio::{task::spawn_blocking, time::timeout};

/// The greatest age of the list of agents that jobs are compared with.
const AGENTS_AGE: Duration = Duration::from_secs(2);

/// The longest wait for the master in a list of jobs, which can do without it.
const JOBS_TIMEOUT: Duration = Duration::from_millis(300);

/// The longest wait for the steps of a job whose last report was lost.
const STEPS_TIMEOUT: Duration = Duration::from_secs(5);

/// The most archived jobs in one listing, which holds them all in memory.
const ARCHIVED_MAX: usize = 50_000;

pub(crate) async fn jobs(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    body: Body,
) -> Result<Response, Failure> {
    let body = body::allowed(caller.require_lists(&term.view()), body)?;
    let selection = body::selection(body).await?;
    let (_, listing) = list(&term, (&caller, &audited), &selection, true).await?;
    in_background(move || Ok(Json(listing).into_response())).await
}

/// Lists the jobs that the framework has, and returns the view that it has used. Without `searches_archive`, only those
/// archived jobs count that the selection names.
pub(super) async fn list(
    term: &Term,
    (caller, audited): (&Caller, &proffer_server::gate::Caller),
    selection: &Selection,
    searches_archive: bool,
) -> Result<(Arc<View>, Listing), Failure> {
    let agents = term.known_agents(AGENTS_AGE, JOBS_TIMEOUT).await.unwrap_or_default();
    await_steps(term, selection).await;
    let mut view = term.view_with(&selection.jobs.iter().map(|target| target.number).collect::<Vec<_>>()).await?;
    if searches_archive && selection.searches_ended_jobs() {
        view = with_matches(term, view, caller, selection).await?;
    }
    for (job, _) in selection.jobs.iter().filter_map(|target| view.resolve(target.number)) {
        audit::require_view(audited, caller, &view, job)?;
    }
    let caller = caller.clone();
    let selection = selection.clone();
    in_background(move || {
        let agents: Vec<_> = agents.iter().map(|agent| &agent.info).collect();
        let listing = view.list(&caller, &selection, &agents, now());
        Ok((view, listing.map_err(|error| Failure::new(StatusCode::BAD_REQUEST, error.to_string()))?))
    })
    .await
}

/// The view with the archived jobs that may match.
async fn with_matches(
    term: &Term,
    view: Arc<View>,
    caller: &Caller,
    selection: &Selection,
) -> Result<Arc<View>, Failure> {
    let now_ms = now().wall.0;
    let owner = caller.only_user(&view).map(str::to_owned);
    let filter =
        ArchiveFilter { from_ms: selection.period.first_and_last(now_ms).0, owner, ..ArchiveFilter::default() };
    let numbers = term.archive.search(&view, filter).await?;
    let mut all = View::clone(&view);
    let add = |job: Job| {
        if admits_job(selection, &job, now_ms) {
            all.add_archived(job);
        }
        let why = || {
            format!("more than {ARCHIVED_MAX} ended jobs are selected; select fewer by id, user or time, or use sacct")
        };
        if all.jobs.len() > view.jobs.len() + ARCHIVED_MAX {
            Err(Failure::new(StatusCode::BAD_REQUEST, why()))
        } else {
            Ok(())
        }
    };
    term.archive.for_each(&numbers, add).await?;
    Ok(Arc::new(all))
}

/// Waits while the steps of a selected job that has ended are still being read from its sandbox.
async fn await_steps(term: &Term, selection: &Selection) {
    let has_steps = |view: &Arc<View>| {
        let mut jobs = selection.jobs.iter().filter_map(|target| view.resolve(target.number));
        !view.subscribed || !jobs.any(|(job, _)| view.awaits_steps(job.id))
    };
    if selection.steps || selection.details {
        drop(timeout(STEPS_TIMEOUT, term.views().wait_for(has_steps)).await);
    }
}

/// A long list must not delay the scheduler.
pub(super) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    spawn_blocking(work).await.map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?
}
