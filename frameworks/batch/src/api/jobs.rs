//! Jobs: listed, shown, submitted and changed.

use super::{
    Failure, audit, body,
    caller::Identified,
    progress::{shortage, submit_reply},
};
use crate::term::Term;
use access::Identity;
use axum::{
    Extension, Json,
    body::Body,
    extract::{Path, Query},
    http::StatusCode,
};
use batch_api::{ANONYMOUS, Changed, JobDetail, JobId, JobSummary, Outcome, Spec, Submitted, spec::Array};
use batch_core::{Answer, Caller, Command, Job, View};
use framework_durable::now;
use history::ArchiveFilter;
use proffer_framework::Subject;
use proffer_proto::v1::DemandExplanation;
use serde::Deserialize;
use std::{collections::BTreeMap, sync::Arc};
use utoipa::IntoParams;

/// The master's code for needs that no agent can ever meet.
const IMPOSSIBLE: &str = "impossible";
/// Its codes for room that is free, and for room that a guarantee keeps.
const FITS: &str = "fits";
const GUARANTEED: &str = "guaranteed";

/// So many different needs of jobs in one list are looked into: each time the master looks at all agents.
const EXPLAINED_MAX: usize = 8;

pub(super) type LeaderTerm = Extension<Arc<Term>>;
pub(super) type ChangeResult = Result<Json<Changed>, Failure>;

/// Which jobs are listed.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Filter {
    /// Whether to include jobs that have ended. Default: false.
    all: bool,
    /// Only jobs of this owner.
    user: Option<String>,
    /// Only jobs with this name.
    name: Option<String>,
    /// Only jobs in this state, such as `PENDING` or `FAILED`.
    state: Option<String>,
}

/// Who submits.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Submitter {
    /// The job's owner. Default: the caller, or `anonymous` if the caller is unknown.
    #[serde(default = "anonymous")]
    pub(super) user: String,
    /// Chosen by the client. A repeated submission with the same id returns the first one's job.
    request_id: Option<String>,
}

impl Submitter {
    /// The caller, with this id of the submission.
    pub(super) fn once(request_id: Option<String>) -> Self {
        Self { user: anonymous(), request_id }
    }
}

/// How much is shown of a job.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Detail {
    /// Whether to leave out `runs` until the job has ended, which makes polling cheaper. Default: false.
    brief: bool,
}

/// Which part of a job is meant.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Part {
    /// Only these elements of the job's array, such as `1-5`. Default: all.
    #[param(value_type = Option<String>)]
    elements: Option<Array>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Priority {
    /// The new priority. Higher ones start first.
    value: i32,
}

fn anonymous() -> String {
    ANONYMOUS.to_owned()
}

pub(crate) async fn list(
    Extension(term): LeaderTerm,
    Identified(caller): Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    Query(filter): Query<Filter>,
) -> Result<Json<Vec<JobSummary>>, Failure> {
    let view = term.view();
    let now = now();
    caller.require_lists(&view)?;
    if let Some(state) = &filter.state
        && !JobSummary::states().any(|known| known.eq_ignore_ascii_case(state))
    {
        let states = JobSummary::states().collect::<Vec<_>>().join(", ");
        return Err(Failure::new(StatusCode::BAD_REQUEST, format!("state: {state:?} is not one of {states}")));
    }
    let is_wanted = |job: &Job| {
        (filter.all || filter.state.is_some() || !job.is_over())
            && filter.user.as_ref().is_none_or(|user| *user == job.user)
            && filter.name.as_ref().is_none_or(|name| name == job.spec.title())
            && caller.sees(&view, job)
    };
    let in_state = |job: &Job| filter.state.as_ref().is_none_or(|state| state.eq_ignore_ascii_case(job.state()));
    let show = |job: &Job| (is_wanted(job) && in_state(job)).then(|| view.show(job, now));
    let mut jobs: Vec<JobSummary> = view.jobs.values().filter_map(|job| show(job)).collect();
    let is_ended = |state: &String| Outcome::ALL.iter().any(|outcome| outcome.name().eq_ignore_ascii_case(state));
    if filter.state.as_ref().map_or(filter.all, is_ended) {
        let owner = filter.user.as_deref().or(caller.only_user(&view)).map(str::to_owned);
        let search = ArchiveFilter { owner, name: filter.name.clone(), ..ArchiveFilter::default() };
        let numbers = term.archive.search(&view, search).await?;
        let add = |job: Job| {
            jobs.extend(show(&job));
            Ok(())
        };
        term.archive.for_each(&numbers, add).await?;
        jobs.sort_by_key(|job| job.id);
    }
    let named = filter.name.as_ref().filter(|_| jobs.is_empty() && !caller.sees_all());
    if let Some(job) = named.and_then(|name| view.jobs.values().find(|job| job.spec.title() == name.as_str()))
        && let Err(refused) = audit::require_view(&audited, &caller, &view, job)
    {
        // The answer stays empty, so that nobody can find jobs by guessing their names.
        audited.refused(access::Forbidden(refused.to_string()));
    }
    explain_impossible(&term, &view, &mut jobs).await;
    explain_unreachable(&term, &view, &mut jobs).await;
    Ok(Json(jobs))
}

/// Says of running jobs that their agent is unreachable.
async fn explain_unreachable(term: &Term, view: &View, jobs: &mut [JobSummary]) {
    if jobs.iter().all(|job| job.elements.active == 0) {
        return;
    }
    let away = term.agents.away().await;
    for shown in jobs {
        if let Some(why_unreachable) = view.jobs.get(&shown.id).and_then(|job| view.why_unreachable(job, &away)) {
            shown.why = Some(
                shown
                    .why
                    .take()
                    .into_iter()
                    .fold(why_unreachable, |why_unreachable, why| format!("{why_unreachable}; {why}")),
            );
        }
    }
}

/// Says of jobs that no agent is large enough for them.
async fn explain_impossible(term: &Term, view: &View, jobs: &mut [JobSummary]) {
    let needs = |job: &JobSummary| {
        let waiting = view.jobs.get(&job.id).filter(|job| view.subscribed && job.may_start(now().wall.0))?;
        let spec = &waiting.spec;
        Some(format!(
            "{} {:?}",
            spec.least_resources(),
            (spec.tasks(), spec.nodes, spec.tasks_per_node, &spec.constraints)
        ))
    };
    let mut answers: BTreeMap<String, Option<String>> = BTreeMap::new();
    for job in jobs {
        let (Some(why), Some(needs)) = (job.why.clone(), needs(job)) else { continue };
        let numbers = match answers.get(&needs) {
            Some(numbers) => numbers.clone(),
            None if answers.len() == EXPLAINED_MAX => continue,
            None => {
                let answer = explain(term, view, job.id).await.filter(|answer| answer.code == IMPOSSIBLE);
                let numbers = answer.map(|answer| answer.text);
                answers.insert(needs, numbers.clone());
                numbers
            }
        };
        if let Some(numbers) = numbers {
            job.why = Some(format!("{why}: {numbers}"));
        }
    }
}

pub(crate) async fn show(
    Extension(term): LeaderTerm,
    Identified(caller): Identified,
    Path(id): Path<JobId>,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    Query(Detail { brief }): Query<Detail>,
) -> Result<Json<JobDetail>, Failure> {
    caller.require_lists(&term.view())?;
    let view = term.view_with(&[id]).await?;
    view.jobs.get(&id).map_or(Ok(()), |job| audit::require_view(&audited, &caller, &view, job))?;
    let is_brief = brief && view.jobs.get(&id).is_some_and(|job| !job.is_over());
    let mut detail = if is_brief { view.brief(&caller, id, now())? } else { view.detail(&caller, id, now())? };
    if let Some(why) = detail.job.why.as_mut().filter(|_| !is_brief) {
        *why = why_with_numbers(&term, &view, &caller, &audited, id, why).await;
    }
    if !is_brief {
        explain_unreachable(&term, &view, std::slice::from_mut(&mut detail.job)).await;
    }
    Ok(Json(detail))
}

/// Names the other job for which resources are kept, with its number only if the caller may see it.
pub(super) fn job_ahead(view: &View, caller: &Caller, job: &Job) -> Option<String> {
    let first = view.jobs.get(&view.reservation_holder(job, now())?)?;
    Some(if caller.sees(view, first) { format!("job {}", first.id) } else { "another job".to_owned() })
}

/// Why a job waits. If it waits for resources, the master's numbers and the job ahead of it follow.
pub(super) async fn why_with_numbers(
    term: &Term,
    view: &View,
    caller: &Caller,
    identity: &Identity,
    id: JobId,
    why: &str,
) -> String {
    let Some(numbers) = explain(term, view, id).await else { return why.to_owned() };
    if numbers.code == IMPOSSIBLE {
        return format!("{why}: {}", numbers.text);
    }
    let Some(first) = view.jobs.get(&id).and_then(|job| job_ahead(view, caller, job)) else {
        let reason = masters_reason(term, view, identity, id, numbers).await;
        return reason.map_or_else(|| why.to_owned(), |reason| format!("{why}: {reason}"));
    };
    // The master does not know the order of the queue, so only its numbers about a shortage help here.
    let shortage = if numbers.has_free_resources() { String::new() } else { format!("{}; ", numbers.text) };
    format!(
        "{why}: {shortage}resources are kept for {first}; this job can only use them if its time limit ends before that \
         job starts"
    )
}

/// Combines the master's numbers for one task with what it says of the job's demand.
async fn masters_reason(
    term: &Term,
    view: &View,
    identity: &Identity,
    id: JobId,
    numbers: Explanation,
) -> Option<String> {
    let demand = explain_demand(term, view, identity, id).await;
    let is_gang = view.jobs.get(&id).is_some_and(|job| job.spec.is_gang());
    // For a single task, the queue's own reason covers the resources that other jobs hold.
    let demand =
        demand.filter(|demand| demand.held_by_others || demand.withheld || (is_gang && !demand.room.is_empty()));
    match demand.map(|demand| demand.room) {
        // Free resources for one task say nothing about a gang, or about a job with constraints.
        Some(line) if is_gang || numbers.has_free_resources() => Some(line),
        Some(line) => Some(format!("{}; {line}", numbers.text)),
        None if is_gang => None,
        None => Some(numbers.text),
    }
}

async fn explain_demand(term: &Term, view: &View, user: &Identity, id: JobId) -> Option<DemandExplanation> {
    term.explainer(user)?.waiting(view.demand_of(view.jobs.get(&id)?)?).await
}

/// Why no agent takes a job, with numbers of agents. It has one of the master's codes.
struct Explanation {
    text: String,
    code: String,
}

impl Explanation {
    /// Whether some agent has enough free resources for one task.
    fn has_free_resources(&self) -> bool {
        [FITS, GUARANTEED].contains(&self.code.as_str())
    }
}

/// Why no agent takes a job that only waits for free resources.
async fn explain(term: &Term, view: &View, id: JobId) -> Option<Explanation> {
    let lacks_room = |job: &Job| job.may_start(now().wall.0) && view.held_by_policy(job, now().wall.0).is_none();
    let job = view.jobs.get(&id).filter(|job| view.subscribed && lacks_room(job))?;
    // The framework's own verdict comes first, because the master only judges one task, without the job's constraints.
    if let Some(text) = shortage(term, view, job).await {
        return Some(Explanation { text, code: IMPOSSIBLE.to_owned() });
    }
    let subject = Subject::Shape { resources: job.spec.least_resources(), role: None };
    let explanation = term.framework().explain(subject).await.ok()?;
    // The master lists the most important reason first.
    let reason = explanation.reasons.into_iter().next()?;
    Some(Explanation { text: reason.message, code: reason.code.into_owned() })
}

pub(super) async fn read_spec(term: &Term, caller: &Identified, body: Body) -> Result<Spec, Failure> {
    let body = body::allowed(caller.0.require_submission(&term.view()), body)?;
    body::json(body, body::SUBMISSION, "job").await
}

pub(crate) async fn submit(
    Extension(term): LeaderTerm,
    caller: Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    Query(Submitter { user, request_id }): Query<Submitter>,
    body: Body,
) -> Result<(StatusCode, Json<Submitted>), Failure> {
    let mut spec = read_spec(&term, &caller, body).await?;
    term.secrets.pin(&term.view(), &caller.0, &mut spec).await?;
    term.await_restore_check().await;
    super::policy::learn_partitions(&term, &spec).await?;
    // Each user has ids of their own.
    let request_id = request_id.filter(|id| !id.is_empty());
    let id = request_id.map(|id| proffer_client::secrets::hash(format!("{}\0{user}\0{id}", audited.principal)));
    let mut command = caller.command(Command::Submit { user, spec: Box::new(spec) });
    if let Some(id) = id {
        command = Command::Once { id, command: Box::new(command) };
    }
    match term.ask(command).await? {
        Answer::Submitted(id) => {
            audit::concerns(&audited, id);
            let job = term.view().jobs.get(&id).cloned();
            let answer = match job {
                Some(job) => {
                    term.secrets.holds.add(&term, &job).await;
                    submit_reply(&term, &job).await
                }
                None => Submitted { id, warning: None, hosts: Vec::new() },
            };
            Ok((StatusCode::CREATED, Json(answer)))
        }
        Answer::Done(_) => Err(mismatched_answer()),
    }
}

pub(crate) async fn cancel(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    Query(part): Query<Part>,
) -> ChangeResult {
    change(&term, caller.command(Command::Cancel { job, elements: part.elements })).await
}

pub(crate) async fn hold(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    Query(part): Query<Part>,
) -> ChangeResult {
    change(&term, caller.command(holding(job, part, true))).await
}

pub(crate) async fn release(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    Query(part): Query<Part>,
) -> ChangeResult {
    change(&term, caller.command(holding(job, part, false))).await
}

fn holding(job: JobId, part: Part, is_held: bool) -> Command {
    match part.elements {
        Some(elements) => Command::Update { job, update: Box::new(batch_api::Update::of_hold(elements, is_held)) },
        None if is_held => Command::Hold(job),
        None => Command::Release(job),
    }
}

pub(crate) async fn requeue(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    Query(part): Query<Part>,
) -> ChangeResult {
    change(&term, caller.command(Command::Requeue { job, elements: part.elements })).await
}

pub(crate) async fn prioritise(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    Query(Priority { value }): Query<Priority>,
) -> ChangeResult {
    change(&term, caller.command(Command::Prioritise { job, priority: value })).await
}

pub(crate) async fn update(
    Extension(term): LeaderTerm,
    caller: Identified,
    Path(job): Path<JobId>,
    body: Body,
) -> ChangeResult {
    let body = body::allowed(caller.0.require_control(&term.view(), job), body)?;
    let update = body::json(body, body::USUAL, "update").await?;
    change(&term, caller.command(Command::Update { job, update })).await
}

pub(super) async fn change(term: &Term, command: Command) -> ChangeResult {
    changed(term.ask(command).await?)
}

pub(super) fn changed(answer: Answer) -> ChangeResult {
    match answer {
        Answer::Done(elements) => Ok(Json(Changed { elements })),
        Answer::Submitted(_) => Err(mismatched_answer()),
    }
}

fn mismatched_answer() -> Failure {
    Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "internal error: the answer does not match the request")
}
