//! The output of an app's instances. It is only for those who may deploy the app, and for operators.

use super::{PageContext, instances::short_name};
use crate::api::VisibleView;
use axum::response::Response;
use marathon_lite_core::{app::PathId, instances::app_of, run_spec::RunSpec};
use proffer_proto::v1;
use proto_types::{TaskId, subject::SubjectKind};
use web_console::{
    Body, Cluster, Failure, PageRequest, Section, clock,
    output::{self, Task},
};

/// The kind of the master's events about ended tasks.
const TASK_ENDED: &str = "task_ended";

/// The output of the newest instance. In a crash loop, and if none runs, that of the last one that ended.
pub(super) async fn section(context: &PageContext<'_>, id: &PathId, events: &[v1::HistoryEvent]) -> Section {
    if !context.view.visibility.opens(id) {
        return Section::new(
            "Output",
            Body::nothing(format!("Reading the output needs the permission deploy:{id} or operate.")),
        );
    }
    let is_restarting =
        RunSpec::find(&context.view.root, id).is_some_and(|spec| context.view.is_restarting(&spec, context.now));
    let shown = match is_restarting {
        true => last_failed(context, id),
        false => newest(context, id).or_else(|| last_ended(context, events)).or_else(|| last_failed(context, id)),
    };
    let Some((task, note)) = shown else { return Section::new("Output", Body::nothing("No instance has run yet.")) };
    let end = events.iter().find(|event| event.kind == TASK_ENDED && named(event, SubjectKind::Task) == Some(&task.id));
    let body = match &context.frame.master_down {
        Some(why) => Body::down(why),
        None => output::live(context.cluster, &task, end.map_or("", |end| &end.output), context.page_request).await,
    };
    let page = context.frame.places.page(&context.view.subject(SubjectKind::Task, &task.id).into());
    Section::new("Output", body).note(note).more(&format!("Instance {}", short_name(&task.id)), page)
}

fn newest(context: &PageContext<'_>, id: &PathId) -> Option<(Task, String)> {
    let started = context.view.instances_of(id).filter(|one| one.started_at.is_some() && !one.is_unreachable());
    let instance = started.max_by_key(|one| one.staged_at)?;
    let task = task(context, instance.tasks().next()?.as_str(), instance.agent.as_str());
    Some((task, "of the newest instance".to_owned()))
}

fn last_failed(context: &PageContext<'_>, id: &PathId) -> Option<(Task, String)> {
    let last = &context.view.restarts.get(id)?.last;
    let agent = last.agent.as_ref().map_or("", |agent| agent.as_str());
    Some((task(context, last.task.as_str(), agent), ended_at(last.timestamp.millis())))
}

fn last_ended(context: &PageContext<'_>, events: &[v1::HistoryEvent]) -> Option<(Task, String)> {
    let end = events.iter().find(|event| event.kind == TASK_ENDED)?;
    let agent = named(end, SubjectKind::Agent).map_or("", String::as_str);
    Some((task(context, named(end, SubjectKind::Task)?, agent), ended_at(end.time_ms)))
}

fn ended_at(time_ms: u64) -> String {
    format!("of the last instance that ended, at {}", clock::second(time_ms))
}

fn task(context: &PageContext<'_>, id: &str, agent: &str) -> Task {
    Task { framework: context.framework().to_owned(), id: id.to_owned(), agent: agent.to_owned() }
}

/// The id of an event's first subject of a kind.
fn named(event: &v1::HistoryEvent, kind: SubjectKind) -> Option<&String> {
    event.subjects.iter().find(|subject| subject.kind == kind.name()).map(|subject| &subject.id)
}

/// Answers `GET /ui/output`.
///
/// # Errors
/// The task is not of this framework, or the viewer may not read it.
pub(super) async fn follow(
    cluster: &Cluster,
    view: &VisibleView,
    page_request: &PageRequest,
) -> Result<Response, Failure> {
    let task = Task::of(page_request)?;
    let is_own = view.framework.as_ref().is_some_and(|own| own.as_str() == task.framework);
    let app = TaskId::new(task.id.as_str()).ok().and_then(|id| app_of(&id)).filter(|_| is_own);
    let app = app.ok_or_else(|| Failure::not_found("this task does not belong to an app or pod of this server"))?;
    if !view.visibility.opens(&app) {
        page_request.caller.set_audit_object(&app);
        return Err(page_request.caller.refused(page_request.caller.lacks(&format!("deploy:{app}"))).into());
    }
    Ok(output::follow(cluster, &task, page_request).await)
}
