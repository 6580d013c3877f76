//! Lists of tasks.

use super::{context::PageContext, sections::amounts};
use axum::response::Response;
use master_core::effect::TaskView;
use proto_types::{TaskKey, TaskState, subject::Subject, wording};
use std::{cmp::Reverse, sync::Arc};
use web_console::{Area, Body, Cell, Filter, List, Page, Section, Tone, clock};

pub(super) async fn list_page(context: PageContext) -> Response {
    let active = if context.visibility.is_complete() { context.snapshot.counts.tasks_active() } else { 0 };
    let page = Page::new("Tasks")
        .summary(if active == 0 { String::new() } else { format!("{} active", wording::count(active, "task")) })
        .section(Section::new("", list(&context, context.snapshot.tasks.iter(), "There are no tasks.")));
    context.render(&page, Area::Tasks)
}

/// Those of the tasks that the viewer may see: active ones first, the worst at the top; then the latest ends.
pub(super) fn list<'a>(
    context: &PageContext,
    tasks: impl Iterator<Item = (&'a TaskKey, &'a Arc<TaskView>)>,
    none: &str,
) -> Body {
    let mut tasks: Vec<_> = tasks.filter(|(key, _)| context.sees_task(key)).collect();
    tasks.sort_by_cached_key(|(_, task)| match task.latest.state.is_terminal() {
        true => (true, Tone::Off, Reverse(task.latest.timestamp.0)),
        false => (false, state(task).0, Reverse(0)),
    });
    let columns = ["Task", "State", "Part of", "Agent", "CPUs", "Memory", "Since"];
    List::new(&context.request, &columns, none).of(
        tasks,
        |filter, (key, task)| matches_filter(context, filter, key, task),
        |(key, task)| row(context, key, task),
    )
}

pub(super) fn matches_filter(context: &PageContext, filter: &Filter, key: &TaskKey, task: &TaskView) -> bool {
    let name = task.info.as_ref().map_or("", |info| &info.name);
    let parent = parent(key, task);
    let parent = parent.as_ref().map_or("", |parent| &parent.id);
    let framework = context.framework_name(&key.framework);
    filter.admits(&[key.task.as_str(), name, state(task).1, &task.hostname, parent, framework, task.role.as_str()])
}

fn row(context: &PageContext, key: &TaskKey, task: &TaskView) -> Vec<Cell> {
    let subject = Subject::task(key);
    let (tone, state) = state_on_agent(context, task);
    let used = context.used(&subject).filter(|_| !task.latest.state.is_terminal());
    let [cpus, memory] = match &task.info {
        Some(info) => amounts(used.as_ref(), |name| info.resources.scalar(name)),
        None => [Cell::number(""), Cell::number("")],
    };
    let code = task.latest.exit_code.filter(|code| *code != 0).map(|code| format!("exit code {code}"));
    vec![
        context.places.link(subject),
        Cell::state(tone, state).note(code.unwrap_or_default()),
        parent_link(context, key, task).unwrap_or_else(|| context.framework_link(&key.framework)),
        context.agent_link(&task.agent, &task.hostname),
        cpus,
        memory,
        Cell::number(clock::minute(task.latest.timestamp.0)),
    ]
}

/// The app or job that a task is part of.
pub(super) fn parent(key: &TaskKey, task: &TaskView) -> Option<Subject> {
    Subject::parent(&key.framework, &task.info.as_ref()?.options)
}

pub(super) fn parent_link(context: &PageContext, key: &TaskKey, task: &TaskView) -> Option<Cell> {
    let parent = parent(key, task)?;
    let name = if parent.id.starts_with('/') { String::new() } else { format!("{} {}", parent.kind.name(), parent.id) };
    Some(context.places.link(parent.named(&name)))
}

/// The same as [`state`], but in doubt while the task's agent does not answer.
pub(super) fn state_on_agent(context: &PageContext, task: &TaskView) -> (Tone, &'static str) {
    let agent = context.snapshot.agents.get(&task.agent);
    let is_away = agent.is_some_and(|agent| agent.is_away());
    if is_away && task.latest.state == TaskState::Running { (Tone::Warn, "running, agent away") } else { state(task) }
}

pub(super) fn state(task: &TaskView) -> (Tone, &'static str) {
    match task.latest.state {
        TaskState::Running if task.latest.healthy == Some(false) => (Tone::Warn, "running, unhealthy"),
        TaskState::Running => (Tone::Good, "running"),
        TaskState::Staging => (Tone::Busy, "staging"),
        TaskState::Starting => (Tone::Busy, "starting"),
        TaskState::Killing => (Tone::Busy, "killing"),
        TaskState::Unreachable => (Tone::Bad, "unreachable"),
        TaskState::Unknown => (Tone::Warn, "unknown"),
        TaskState::Failed => (Tone::Bad, "failed"),
        TaskState::Error => (Tone::Bad, "error"),
        TaskState::Finished => (Tone::Off, "finished"),
        TaskState::Killed => (Tone::Off, "killed"),
        TaskState::Dropped => (Tone::Off, "dropped"),
        TaskState::Gone | TaskState::GoneByOperator => (Tone::Off, "gone"),
    }
}
