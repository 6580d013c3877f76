//! A job's output. Only its owner and callers with `jobs:all` or `operate` may read it.

use super::{super::Failure, PageContext};
use access::Permission;
use axum::response::Response;
use batch_api::{RankId, RunDetail};
use batch_core::{Job, Refused};
use proffer_proto::v1;
use proto_types::{
    TaskId,
    subject::{Subject, SubjectKind},
};
use web_console::{
    Body, Section,
    output::{self, Task},
};

/// Why somebody who sees a job gets no output.
const NOT_ALLOWED: &str = "only the job's owner and users with the permission jobs:all or operate may read its output";

fn may_read(context: &PageContext, job: &Job) -> bool {
    context.caller.controls(&context.view, job) || context.request.caller.may(&Permission::Operate)
}

/// The output of a run's task: the one in the parameter `rank`, or the first.
pub(super) async fn section(context: &PageContext, job: &Job, run: Option<&RunDetail>) -> Section {
    let rank = context.request.query.get("rank").and_then(|rank| rank.parse::<usize>().ok()).unwrap_or(0);
    let Some((run, shown)) = run.and_then(|run| Some((run, run.tasks.get(rank).or(run.tasks.first())?))) else {
        return Section::new("Output", Body::nothing("Nothing has run yet."));
    };
    if !may_read(context, job) {
        return Section::new("Output", Body::down(NOT_ALLOWED));
    }
    // The agent only serves the sandbox. It has a copy of a Slurm job's latest output, or says why a file is missing.
    let is_elsewhere = job.spec.slurm.is_none() && run.end.as_ref().is_none_or(|end| end.exit_code == Some(0));
    if let Some(file) = run.output.as_ref().or(job.spec.output.as_ref()).filter(|_| is_elsewhere) {
        let command = format!("Read it with `proffer job logs {}`.", job.title(run.index));
        return Section::new("Output", Body::sentences([format!("It goes to {file} on {}.", shown.host), command]));
    }
    let task = Task { framework: context.framework().to_owned(), id: shown.id.clone(), agent: shown.agent.clone() };
    let last_lines =
        if run.end.is_some() && !context.request.is_refresh { last_lines(context, &task).await } else { None };
    let body = output::live(&context.console.cluster, &task, &last_lines.unwrap_or_default(), &context.request).await;
    let file = run.output.as_ref().map(|file| format!("; the whole output is in {file}")).unwrap_or_default();
    Section::new("Output", body).note(format!("task {} on {}{file}", shown.id, shown.host))
}

/// What the history has kept of the output of a task that has ended.
async fn last_lines(context: &PageContext, task: &Task) -> Option<String> {
    let subject = Subject { framework: context.view.framework.clone(), ..Subject::new(SubjectKind::Task, &task.id) };
    let kinds = vec!["task_ended".to_owned()];
    let request = v1::ListEventsRequest { subject: Some(subject.into()), kinds, limit: 1, ..Default::default() };
    Some(context.console.cluster.events(request).await.ok()?.pop()?.output)
}

/// Sends what a task writes to an open page.
pub(super) async fn follow(mut context: PageContext) -> Result<Response, Failure> {
    let task = Task::of(&context.request)?;
    let rank =
        TaskId::new(&task.id).ok().and_then(|id| RankId::of(&id)).filter(|_| task.framework == context.framework());
    let id = rank.ok_or_else(|| web_console::Failure::not_found("this task does not belong to a job"))?.element.job;
    context.view = context.term.view_with(&[id]).await?;
    let job = context.view.jobs.get(&id).ok_or(Refused::NotFound(id))?;
    if !may_read(&context, job) {
        return Err(Refused::Forbidden(NOT_ALLOWED.to_owned()).into());
    }
    Ok(output::follow(&context.console.cluster, &task, &context.request).await)
}
