//! A job's page: its state and the reason first, then its output, tasks, history, usage and settings.

use super::{
    super::{Failure, jobs::why_with_numbers},
    PageContext, actions, cells, elements, output, problem_of,
};
use axum::{extract::Path, response::Response};
use batch_api::JobId;
use batch_core::{Job, Refused};
use framework_durable::now;
use proto_types::{
    subject::SubjectKind,
    wording::{shell_word, span},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;
use web_console::{Body, Cell, Figure, Page, Section, Tone};

/// How long the page waits for the master's numbers.
const MASTER_TIMEOUT: Duration = Duration::from_secs(1);

/// The most dependencies that are listed.
const DEPENDENCIES_MAX: usize = 20;

pub(super) async fn show(mut context: PageContext, Path(number): Path<String>) -> Result<Response, Failure> {
    let unknown = |_| web_console::Failure::not_found("a job's page is at /ui/jobs/NUMBER");
    let number: JobId = number.parse().map_err(unknown)?;
    context.view = context.term.view_with(&[number]).await?;
    let (job, index) = context.view.resolve(number).ok_or(Refused::NotFound(number))?;
    context.caller.require_view(&context.view, job)?;
    let ordered = elements::ordered(job);
    let chosen = context.request.query.get("element").and_then(|index| index.parse().ok()).or(index);
    let run = chosen.or(ordered.first().map(|(index, _)| *index)).and_then(|index| job.run(index));
    let cluster = &context.console.cluster;
    let subject = context.view.subject(job);
    let task_usage = async {
        match job.spec.array.is_none() && job.tally.active > 0 {
            true => cluster.usage(SubjectKind::Task, context.framework(), Some(&subject)).await,
            false => BTreeMap::new(),
        }
    };
    let (top, output, timeline, charts, usage) = tokio::join!(
        Box::pin(top(&context, job)),
        Box::pin(output::section(&context, job, run.as_ref())),
        Box::pin(cluster.timeline(&subject, &context.frame.places)),
        Box::pin(cluster.charts(&subject)),
        Box::pin(task_usage),
    );
    let page = match job.spec.array {
        _ if job.elements.is_empty() => return Ok(context.render(&top.pair(timeline, settings(&context, job)))),
        Some(_) => top.section(progress(job)).section(output).section(elements::of_array(&context, job, ordered)),
        None => top.section(output).section(elements::of_single(&context, job, run.as_ref(), &usage)),
    };
    Ok(context.render(&page.section(charts).pair(timeline, settings(&context, job))))
}

/// The heading, the buttons, and why the job is in its state.
async fn top(context: &PageContext, job: &Job) -> Page {
    let problems = context.problems();
    let state = cells::state_of(job);
    let problem = problem_of(&problems, job);
    let why_unreachable = context.view.why_unreachable(job, &context.away);
    let page = Page::new(job.display_name())
        .crumb(Cell::link("Jobs", "/ui"))
        .state(if problem.is_some() || why_unreachable.is_some() { Tone::Warn } else { cells::tone(state) }, state)
        .summary(summary(job))
        .actions(actions::offered(context, job));
    if let Some(problem) = problem {
        return page.section(context.problem_section(std::slice::from_ref(problem)));
    }
    let retries = context.view.show(job, now()).restarts().map(|how| format!("It has failed {how}"));
    match why_unreachable.into_iter().chain(why(context, job).await).chain(retries).collect::<Vec<_>>() {
        sentences if sentences.is_empty() => page,
        sentences => page.section(Section::new("Why", Body::sentences(sentences))),
    }
}

async fn why(context: &PageContext, job: &Job) -> Option<String> {
    if job.is_over() {
        return job.why_ended();
    }
    // Problems name only the first jobs.
    let description = context.console.descriptions.borrow().clone();
    let is_judged = job.tally.active == 0 && description.is_recent(now()) && description.at.0 >= job.submitted_ms;
    if let Some(reason) = is_judged.then(|| context.view.why_never(&description.cluster, job, now().wall.0)).flatten() {
        return Some(format!("It can never start. {reason}"));
    }
    let why = context.view.why(job.id, now())?;
    let numbers = Box::pin(why_with_numbers(
        &context.term,
        &context.view,
        &context.caller,
        &context.request.caller,
        job.id,
        &why,
    ));
    Some(timeout(MASTER_TIMEOUT, numbers).await.unwrap_or(why))
}

fn summary(job: &Job) -> String {
    let now_ms = now().wall.0;
    let Some(ended_ms) = job.ended_ms() else {
        return match job.begun_ms {
            Some(begun) => format!("first started {} ago", cells::between(begun, now_ms)),
            None => format!("submitted {} ago", cells::between(job.submitted_ms, now_ms)),
        };
    };
    let ago = cells::between(ended_ms, now_ms);
    match job.start_ms() {
        Some(start) => format!("ran for {}, ended {ago} ago", cells::between(start, ended_ms)),
        None if job.begun_ms.is_some() => format!("ended {ago} ago while it waited for another attempt"),
        None => format!("never started, ended {ago} ago"),
    }
}

/// An array's elements by state.
fn progress(job: &Job) -> Section {
    let tally = job.counts();
    let figures = [
        Figure::new("Completed", tally.completed).of(tally.total),
        Figure::new("Running", tally.active),
        Figure::new("Waiting", tally.waiting()),
        Figure::new("Failed", tally.unsuccessful()),
        Figure::new("Cancelled", tally.cancelled),
    ];
    Section::new("", Body::figures(figures))
}

/// The job's description, without its script and environment.
fn settings(context: &PageContext, job: &Job) -> Section {
    let spec = &job.spec;
    let code = |text: &Option<String>| text.iter().map(Cell::code).collect::<Vec<_>>();
    let words: Vec<_> = spec.command.iter().map(|word| shell_word(word)).collect();
    let command = Some(words.join(" ")).filter(|line| !line.is_empty());
    let limit = spec.time_limit_seconds.map(|seconds| span(Duration::from_secs(seconds)));
    let dependencies = spec.dependency.jobs.iter().take(DEPENDENCIES_MAX);
    let facts = [
        ("User", vec![Cell::text(&job.user)]),
        ("Runs as", code(&spec.run_as)),
        (if spec.script.is_some() { "Arguments" } else { "Command" }, code(&command)),
        ("Image", code(&spec.docker)),
        ("Directory", code(&spec.directory)),
        ("Needs", vec![Cell::sentence(job.needs())]),
        ("Constraints", spec.constraints.iter().map(|one| Cell::code(one.to_string())).collect()),
        ("Array", code(&spec.array.as_ref().map(ToString::to_string))),
        ("Depends on", dependencies.map(|one| Cell::link(one.to_string(), cells::path(one.job))).collect()),
        (
            "Latest run",
            job.last_run.iter().filter_map(|id| context.view.jobs.get(id)).map(|run| cells::link(run)).collect(),
        ),
        ("Priority", vec![Cell::text(spec.priority.to_string())]),
        ("Time limit", vec![Cell::text(limit.as_deref().unwrap_or("none"))]),
        ("Retries", vec![Cell::text(spec.retries.to_string())]),
        ("Submitted", vec![Cell::time(job.submitted_ms)]),
    ];
    Section::new("Settings", Body::listed_facts(facts))
}
