//! Takes the reports of steps from the supervisors of jobs.

use super::{
    Failure, body,
    jobs::{ChangeResult, LeaderTerm, change},
};
use axum::{Extension, body::Body, extract::Path, http::StatusCode};
use batch_api::{CallerIdentity, JobId, slurm::StepReport};
use batch_core::{Command, View};
use proffer_server::body::Limit;

/// A report proves itself with a key in its body, so everybody can have one parsed.
const REPORT: Limit = Limit::of(2 << 20);

pub(crate) async fn record(
    Extension(term): LeaderTerm,
    Extension(caller): Extension<proffer_server::gate::Caller>,
    Path(job): Path<JobId>,
    body: Body,
) -> ChangeResult {
    let report: Result<StepReport, Failure> = body::json(body, REPORT, "report of steps").await;
    let is_proved = |report: &StepReport| has_stored_key(&term.view(), job, &report.key);
    // Unauthenticated clients must neither learn which jobs exist nor keep the core busy.
    if CallerIdentity::from(&*caller) == CallerIdentity::Unauthenticated && !report.as_ref().is_ok_and(is_proved) {
        return Err(Failure::new(StatusCode::UNAUTHORIZED, "a report of steps needs the credential of the job's task"));
    }
    change(&term, Command::RecordSteps { job, report: report? }).await
}

/// Whether a job has this key in the store. Only those that started before the framework joined know that one.
fn has_stored_key(view: &View, number: JobId, key: &str) -> bool {
    let element = view.resolve_element(number).and_then(|(job, index)| job.elements.get(&index));
    !key.is_empty() && element.is_some_and(|element| element.key == key)
}
