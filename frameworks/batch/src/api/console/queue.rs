//! The lists of jobs: the queue, arrays, and jobs that have ended.

use super::{super::Failure, super::jobs::job_ahead, PageContext, TABS, cells, problem_of};
use axum::response::Response;
use batch_core::Job;
use framework_durable::now;
use history::ArchiveFilter;
use proffer_proto::v1;
use proto_types::{problem::Problem, subject::SubjectKind, wording::count};
use std::{cmp::Reverse, sync::Arc};
use web_console::{Body, Cell, Figure, Filter, List, Page, Section, Tone};

/// The most archived jobs that a page reads. An open page is made again after each change.
const ARCHIVED_MAX: usize = 1000;

/// The first page: problems, then the jobs that run, then those that wait.
pub(super) async fn unended(context: PageContext) -> Response {
    let usage = context.console.cluster.usage(SubjectKind::Job, context.framework(), None).await;
    let mut jobs: Vec<&Job> = context.view.unended().filter(|job| context.sees(job)).collect();
    jobs.sort_by_key(|job| (job.tally.active == 0, job.spec.held, Reverse(job.spec.priority)));
    let problems = context.problems();
    let figures = figures(&jobs);
    let columns = ["Job", "State", "User", "Priority", "Time", "CPUs", "Memory", "Reason for waiting"];
    let list = List::new(
        &context.request,
        &columns,
        "No jobs are running or waiting. Submit one with sbatch or proffer job submit.",
    );
    let row = |job: &Job| queue_row(&context, job, usage.get(&job.id.to_string()), &problems);
    let page = match (context.view.subscribed, problems.len()) {
        (false, _) => Page::new("Jobs").state(Tone::Bad, "no master").summary("No job can start until a master leads"),
        (true, 0) => Page::new("Jobs").state(Tone::Good, "no problems"),
        (true, found) => Page::new("Jobs").state(Tone::Warn, count(found as u64, "problem")),
    };
    let page = page.actions(super::submit::link(&context));
    let page = page.tabs(&TABS, "Queue").section(context.problem_section(&problems)).section(Section::new("", figures));
    context.render(&page.section(Section::new("Queue", list.of(jobs, matches_filter, row))))
}

/// Arrays with their elements by state. Those that have not ended come first.
pub(super) async fn arrays(mut context: PageContext) -> Result<Response, Failure> {
    let page = with_archived(&mut context, ArchiveFilter { only_arrays: true, ..ArchiveFilter::default() }).await?;
    let jobs = context.view.jobs.values().rev().map(|job| &**job);
    let mut arrays: Vec<&Job> = jobs.filter(|job| job.spec.array.is_some() && context.sees(job)).collect();
    arrays.sort_by_key(|job| job.is_over());
    let columns = ["Job", "State", "User", "Ended", "Waiting", "Running", "Completed", "Failed", "Cancelled"];
    let list = List::new(&context.request, &columns, "There are no arrays. Submit one with sbatch --array.");
    let row = |job: &Job| {
        let tally = job.counts();
        let number = u64::from;
        let ended = Cell::text(format!("{} of {}", tally.over(), tally.total));
        let ended = ended.bar(number(tally.over() + tally.active), number(tally.over()), number(tally.total));
        let counts = [tally.waiting(), tally.active, tally.completed, tally.unsuccessful(), tally.cancelled];
        leading_cells(job).into_iter().chain([ended]).chain(counts.map(Cell::number)).collect()
    };
    Ok(context
        .render(&page.tabs(&TABS, "Arrays").section(Section::new("Arrays", list.of(arrays, matches_filter, row)))))
}

/// The jobs that have ended and are still remembered, the latest first.
pub(super) async fn ended(mut context: PageContext) -> Result<Response, Failure> {
    let page = with_archived(&mut context, ArchiveFilter::default()).await?;
    let jobs = context.view.jobs.values().rev().map(|job| &**job);
    let mut jobs: Vec<&Job> = jobs.filter(|job| job.is_over() && context.sees(job)).collect();
    jobs.sort_by_cached_key(|job| Reverse(job.ended_ms()));
    let list =
        List::new(&context.request, &["Job", "State", "User", "Ended", "Ran for", "Reason"], "No job has ended.");
    let row = |job: &Job| {
        let ended_ms = job.ended_ms().unwrap_or_default();
        let ran = job.start_ms().map(|start| cells::between(start, ended_ms)).unwrap_or_default();
        let rest = [Cell::time(ended_ms), Cell::number(ran), cells::sentence(job.why_ended())];
        leading_cells(job).into_iter().chain(rest).collect()
    };
    let section = Section::new("Ended jobs", list.of(jobs, matches_filter, row));
    Ok(context.render(&page.tabs(&TABS, "Ended").section(section)))
}

/// Adds the newest archived jobs to the view, and returns a page that says if there are more.
async fn with_archived(context: &mut PageContext, filter: ArchiveFilter) -> Result<Page, Failure> {
    let owner = context.caller.only_user(&context.view).map(str::to_owned);
    let numbers = context.term.archive.search(&context.view, ArchiveFilter { owner, ..filter }).await?;
    let (older, newest) = numbers.split_at(numbers.len().saturating_sub(ARCHIVED_MAX));
    let view = Arc::make_mut(&mut context.view);
    let add = |job| {
        view.add_archived(job);
        Ok(())
    };
    context.term.archive.for_each(newest, add).await?;
    let more = format!("proffer job list --all also shows {}", count(older.len() as u64, "older job"));
    Ok(if older.is_empty() { Page::new("Jobs") } else { Page::new("Jobs").summary(more) })
}

fn matches_filter(filter: &Filter, job: &&Job) -> bool {
    filter.admits(&[&job.id.to_string(), job.spec.title(), &job.user, cells::state_of(job)])
}

/// The cells with which every row begins.
fn leading_cells(job: &Job) -> [Cell; 3] {
    [cells::link(job), cells::state(cells::state_of(job)), Cell::text(&job.user)]
}

fn queue_row(context: &PageContext, job: &Job, used: Option<&v1::Usage>, problems: &[Problem]) -> Vec<Cell> {
    let now = now();
    let problem = problem_of(problems, job);
    let runs = job.tally.active > 0;
    let [link, mut state, user] = leading_cells(job);
    let why_unreachable = context.view.why_unreachable(job, &context.away);
    if problem.is_some() || why_unreachable.is_some() {
        state = Cell::state(Tone::Warn, cells::state_of(job));
    }
    if job.spec.array.is_some() {
        state = state.note(format!("{} of {} ended", job.tally.over(), job.tally.total));
    }
    let since_ms = job.start_ms().filter(|_| runs).unwrap_or(job.submitted_ms);
    let (cpus, memory) = match runs {
        true => (Cell::cpus(used, job.requested.cpus_milli), Cell::memory(used, job.requested.memory_bytes)),
        false => (Cell::none(), Cell::none()),
    };
    let behind =
        job_ahead(&context.view, &context.caller, job).map(|first| format!("; resources are kept for {first}"));
    let waits = || Some(context.view.why(job.id, now)? + &behind.unwrap_or_default());
    let why = why_unreachable.or(problem.map(|problem| problem.reason.clone())).or_else(waits);
    let time = Cell::number(cells::between(since_ms, now.wall.0));
    vec![link, state, user, Cell::number(job.spec.priority), time, cpus, memory, cells::sentence(why)]
}

fn figures(jobs: &[&Job]) -> Body {
    let in_state = |label, state| Figure::new(label, jobs.iter().filter(|job| cells::state_of(job) == state).count());
    let elements = |of: fn(&Job) -> u32| count(jobs.iter().map(|job| u64::from(of(job))).sum(), "element");
    Body::figures([
        in_state("Running", "RUNNING").note(elements(|job| job.counts().active)),
        in_state("Pending", "PENDING").note(elements(|job| if job.spec.held { 0 } else { job.counts().waiting() })),
        in_state("Held", "HELD"),
        in_state("Scheduled", "SCHEDULED"),
    ])
}
