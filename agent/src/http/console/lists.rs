//! The agent's tasks and executors, with their usage.

use crate::{
    read_model::Model,
    usage::{Amounts, Current},
};
use agent_core::{ExecutorView, TaskView};
use proto_types::{
    ExecutorId, FrameworkId, TaskKey, TaskState,
    subject::{Subject, SubjectKind},
    wording::{bytes, cpus},
};
use web_console::{Body, Cell, Filter, List, PageRequest, Places, Section, Tone};

/// The most executors that are shown. The filter finds the others.
const EXECUTORS_MAX: usize = 100;

/// The tasks that have not ended. The master's pages have the others.
pub(super) fn tasks(model: &Model, current: &Current, places: &Places, request: &PageRequest) -> Section {
    let data = model.read();
    let tasks = current.tasks.iter().filter_map(|(key, amounts)| Some((key, &**data.tasks.get(key)?, amounts)));
    let passes = |filter: &Filter, (key, task, _): &(&TaskKey, &TaskView, &Amounts)| {
        filter.admits(&[key.task.as_str(), name(task), state(task).1, key.framework.as_str()])
    };
    let row = |(key, task, Amounts { requested, used }): (&TaskKey, &TaskView, &Amounts)| {
        let (tone, state) = state(task);
        vec![
            places.link(Subject::task(key)),
            Cell::text(name(task)),
            Cell::state(tone, state.to_lowercase()),
            framework(&key.framework, places),
            Cell::cpus(Some(used), requested.cpus_milli.unwrap_or(0)),
            Cell::memory(Some(used), requested.memory_bytes.unwrap_or(0)),
            number(used.disk_bytes.map(bytes)),
            number(used.threads),
        ]
    };
    let columns = ["Task", "Name", "State", "Framework", "CPUs", "Memory", "Disk", "Threads"];
    Section::new("Tasks", List::new(request, &columns, "No tasks run here.").of(tasks, passes, row))
        .note("CPUs and memory show the amount used and the amount requested")
}

/// The filter of the tasks also applies here.
pub(super) fn executors(model: &Model, current: &Current, places: &Places, request: &PageRequest) -> Section {
    let data = model.read();
    let filter = request.filter();
    let row = |(key, view): (&(FrameworkId, ExecutorId), &ExecutorView)| {
        let used = current.executors.get(key).map(|amounts| amounts.used).unwrap_or_default();
        let (tone, state) = if view.connected { (Tone::Good, "connected") } else { (Tone::Busy, "connecting") };
        filter.admits(&[key.1.as_str(), state, key.0.as_str()]).then(|| {
            vec![
                Cell::text(key.1.as_str()),
                Cell::state(tone, state),
                framework(&key.0, places),
                Cell::number(view.tasks),
                Cell::number(view.restarts),
                number(used.cpus_milli.map(cpus)),
                number(used.memory_bytes.map(bytes)),
                number(used.threads),
            ]
        })
    };
    let columns = ["Executor", "State", "Framework", "Tasks", "Restarts", "CPUs", "Memory", "Threads"];
    let none = if data.executors.is_empty() { "No executors run here." } else { "No executor matches the filter." };
    let section = Section::new(
        "Executors",
        Body::table(&columns, data.executors.iter().filter_map(row).take(EXECUTORS_MAX), none),
    );
    match data.executors.len() {
        0..=EXECUTORS_MAX => section,
        all => section.note(format!("at most {EXECUTORS_MAX} of {all}")),
    }
}

fn name(task: &TaskView) -> &str {
    task.info.as_ref().map_or("", |info| &info.name)
}

fn state(task: &TaskView) -> (Tone, &'static str) {
    match (task.latest.state, task.latest.healthy) {
        (TaskState::Running, Some(false)) => (Tone::Warn, "unhealthy"),
        (TaskState::Running, _) => (Tone::Good, "running"),
        (state, _) => (Tone::Busy, state.name()),
    }
}

fn framework(id: &FrameworkId, places: &Places) -> Cell {
    places.link(Subject::new(SubjectKind::Framework, id))
}

fn number(amount: Option<impl ToString>) -> Cell {
    amount.map_or_else(Cell::none, Cell::number)
}
