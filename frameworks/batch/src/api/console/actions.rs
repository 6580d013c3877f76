//! The buttons on a job's page, and what they do.

use super::{
    super::{Failure, audit, caller::Identified, jobs::LeaderTerm},
    PageContext, cells,
};
use axum::{Extension, response::Response};
use batch_api::JobId;
use batch_core::{Command, Job};
use proffer_server::gate::Caller;
use proto_types::wording::count;
use web_console::{Action, Fields, go_to};

pub(super) const CANCEL: &str = "/ui/actions/cancel";
pub(super) const HOLD: &str = "/ui/actions/hold";
pub(super) const RELEASE: &str = "/ui/actions/release";
pub(super) const REQUEUE: &str = "/ui/actions/requeue";

/// The buttons that suit the job's state, and that the viewer may use.
pub(super) fn offered(context: &PageContext, job: &Job) -> Vec<Action> {
    let id = job.id;
    let is_open = !job.is_over();
    let button = |label: &str, path, explanation: String| {
        let command = format!("proffer job {} {id}", label.to_lowercase());
        Action::post(label, path, explanation).hidden("job", id).confirm(format!("{label} job {id}")).command(command)
    };
    let hold = "Starts no more tasks of this job until it is released. Running tasks continue.";
    let release = "Puts this job back into the queue.";
    let candidates = [
        (is_open && job.has_holds(), Command::Release(id), button("Release", RELEASE, release.to_owned()).main()),
        (job.tally.waiting() > 0 && !job.spec.held, Command::Hold(id), button("Hold", HOLD, hold.to_owned())),
        (job.can_be_requeued(), requeuing(id), button("Requeue", REQUEUE, requeue_effect(job))),
        (is_open && job.cancelled.is_none(), cancelling(id), button("Cancel", CANCEL, cancel_effect(job))),
    ];
    let is_offered = |suits: bool, command: &Command| suits && context.caller.may_change(&context.view, job, command);
    candidates
        .into_iter()
        .filter(|(suits, command, _)| is_offered(*suits, command))
        .map(|(.., button)| button)
        .collect()
}

fn requeue_effect(job: &Job) -> String {
    match (job.spec.array.is_some(), job.counts().active) {
        (true, active) => {
            let stopped = count(active.into(), "running element");
            let ended = count(job.tally.over().into(), "ended element");
            format!("Stops and reruns {stopped}, and reruns {ended}.")
        }
        (false, 0) => "Runs this job again from the start.".to_owned(),
        (false, _) => "Stops this job and runs it again from the start.".to_owned(),
    }
}

fn cancel_effect(job: &Job) -> String {
    let effect = match (job.spec.array.is_some(), job.counts().active) {
        _ if job.spec.schedule.is_some() => "Ends the schedule. A run that has started continues.".to_owned(),
        (true, active) => {
            let stopped = count(active.into(), "running element");
            format!(
                "Stops {stopped} and removes {} from the queue.",
                count(job.counts().waiting().into(), "waiting element")
            )
        }
        (false, 0) => "Removes this job from the queue.".to_owned(),
        (false, _) => "Stops this job's tasks.".to_owned(),
    };
    format!("{effect} Jobs that depend on its success are cancelled too.")
}

const fn cancelling(job: JobId) -> Command {
    Command::Cancel { job, elements: None }
}

const fn requeuing(job: JobId) -> Command {
    Command::Requeue { job, elements: None }
}

/// What the handler of a button is given.
type ButtonRequest = (LeaderTerm, Identified, Extension<Caller>);

pub(super) async fn cancel(request: ButtonRequest, form: Fields) -> Result<Response, Failure> {
    run_command(request, &form, cancelling).await
}

pub(super) async fn hold(request: ButtonRequest, form: Fields) -> Result<Response, Failure> {
    run_command(request, &form, Command::Hold).await
}

pub(super) async fn release(request: ButtonRequest, form: Fields) -> Result<Response, Failure> {
    run_command(request, &form, Command::Release).await
}

pub(super) async fn requeue(request: ButtonRequest, form: Fields) -> Result<Response, Failure> {
    run_command(request, &form, requeuing).await
}

/// Gives the core a command for the job in the form, and returns to the job's page.
async fn run_command(
    (Extension(term), caller, Extension(audited)): ButtonRequest,
    form: &Fields,
    command: fn(JobId) -> Command,
) -> Result<Response, Failure> {
    let job = form.required("job", "a job's number")?;
    audit::concerns(&audited, job);
    term.ask(caller.command(command(job))).await?;
    Ok(go_to(&cells::path(job)))
}
