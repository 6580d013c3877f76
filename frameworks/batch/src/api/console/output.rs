//! A job's output. Only its owner and callers with `jobs:all` or `operate` may read it.

use super::{super::Failure, Scene};
use access::Permission;
use axum::response::Response;
use batch_core::{Job, RankId, Refused, ShownRun};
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

fn may_read(scene: &Scene, job: &Job) -> bool {
    scene.caller.controls(&scene.view, job) || scene.visit.caller.may(&Permission::Operate)
}

/// The output of a run's task: the one in the parameter `rank`, or the first.
pub(super) async fn section(scene: &Scene, job: &Job, run: Option<&ShownRun>) -> Section {
    let rank = scene.visit.query.get("rank").and_then(|rank| rank.parse::<usize>().ok()).unwrap_or(0);
    let Some((run, shown)) = run.and_then(|run| Some((run, run.tasks.get(rank).or(run.tasks.first())?))) else {
        return Section::new("Output", Body::nothing("Nothing has run yet."));
    };
    if !may_read(scene, job) {
        return Section::new("Output", Body::down(NOT_ALLOWED));
    }
    // The agent only serves the sandbox. It has a copy of a Slurm job's latest output, or says why a file is missing.
    let is_elsewhere = job.spec.slurm.is_none() && run.end.as_ref().is_none_or(|end| end.exit_code == Some(0));
    if let Some(file) = run.output.as_ref().or(job.spec.output.as_ref()).filter(|_| is_elsewhere) {
        let command = format!("Read it with `proffer job logs {}`.", job.title(run.index));
        return Section::new("Output", Body::sentences([format!("It goes to {file} on {}.", shown.host), command]));
    }
    let task = Task { framework: scene.framework().to_owned(), id: shown.id.clone(), agent: shown.agent.clone() };
    let last_lines = if run.end.is_some() && !scene.visit.is_refresh { last_lines(scene, &task).await } else { None };
    let body = output::live(&scene.console.cluster, &task, &last_lines.unwrap_or_default(), &scene.visit).await;
    let file = run.output.as_ref().map(|file| format!("; the whole output is in {file}")).unwrap_or_default();
    Section::new("Output", body).note(format!("task {} on {}{file}", shown.id, shown.host))
}

/// What the history has kept of the output of a task that has ended.
async fn last_lines(scene: &Scene, task: &Task) -> Option<String> {
    let subject = Subject { framework: scene.view.framework.clone(), ..Subject::new(SubjectKind::Task, &task.id) };
    let kinds = vec!["task_ended".to_owned()];
    let request = v1::ListEventsRequest { subject: Some(subject.into()), kinds, limit: 1, ..Default::default() };
    Some(scene.console.cluster.events(request).await.ok()?.pop()?.output)
}

/// Sends what a task writes to an open page.
pub(super) async fn follow(scene: Scene) -> Result<Response, Failure> {
    let task = Task::of(&scene.visit)?;
    let rank =
        TaskId::new(&task.id).ok().and_then(|id| RankId::of(&id)).filter(|_| task.framework == scene.framework());
    let id = rank.ok_or_else(|| web_console::Failure::not_found("this task does not belong to a job"))?.element.job;
    let job = scene.view.jobs.get(&id).ok_or(Refused::NotFound(id))?;
    if !may_read(&scene, job) {
        return Err(Refused::Forbidden(NOT_ALLOWED.to_owned()).into());
    }
    Ok(output::follow(&scene.console.cluster, &task, &scene.visit).await)
}
