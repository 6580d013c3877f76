//! The parts of a job: the elements of an array, or the tasks of a single job.

use super::{PageContext, cells};
use batch_api::{End, Outcome, RunDetail};
use batch_core::{Element, Job};
use framework_durable::now;
use proffer_proto::v1;
use proto_types::subject::{Subject, SubjectKind};
use std::collections::BTreeMap;
use web_console::{Cell, List, Section};

/// An array's elements that have started: those that failed first, then those that run.
pub(super) fn ordered(job: &Job) -> Vec<(u32, &Element)> {
    let mut elements: Vec<_> = job.elements.iter().map(|(index, element)| (*index, &**element)).collect();
    elements.sort_by_cached_key(|(_, element)| match element.outcome() {
        Some(Outcome::Completed | Outcome::Cancelled) => 3,
        Some(_) => 0,
        None if element.is_active() && element.running_ms.is_some() => 1,
        None => 2,
    });
    elements
}

/// The list of an array's elements.
pub(super) fn of_array(context: &PageContext, job: &Job, elements: Vec<(u32, &Element)>) -> Section {
    let places = &context.frame.places;
    let row = |(index, element): (u32, &Element)| {
        let end = element.end.as_ref();
        let task = job.run(index).and_then(|run| run.tasks.into_iter().next());
        let more = element.ranks.len().checked_sub(1).filter(|more| *more > 0).map(|more| format!("and {more} more"));
        let until_ms = end.map(|end| end.at_ms).or_else(|| element.is_active().then(|| now().wall.0));
        let ran = element.start_ms().zip(until_ms).map(|(start_ms, until_ms)| cells::between(start_ms, until_ms));
        vec![
            Cell::link(job.title(index), format!("{}?element={index}", cells::path(job.id))),
            cells::state(element.state()),
            task.map_or_else(Cell::none, |task| task_link(context, &task.id)).note(more.unwrap_or_default()),
            element.ranks.first().map_or_else(Cell::none, |rank| cells::agent(rank, places)),
            element.start_ms().map_or_else(Cell::none, Cell::time),
            ran.map_or_else(Cell::none, Cell::number),
            Cell::number(element.restarts()),
            cells::sentence(end.filter(|end| end.outcome != Outcome::Completed).map(End::describe)),
        ]
    };
    let columns = ["Element", "State", "Task", "Agent", "Started", "Time", "Restarts", "Reason"];
    let list = List::new(&context.request, &columns, "No element has started.").of(
        elements,
        |filter, (index, element)| {
            let host = element.ranks.first().map_or("", |rank| &rank.host);
            let message = element.end.as_ref().map_or("", |end| &end.message);
            filter.admits(&[&job.title(*index), element.state(), host, message])
        },
        row,
    );
    Section::new("Elements", list).note("only started elements; choose one to see its output")
}

/// The list of the tasks of a job without an array, with what they use now.
pub(super) fn of_single(
    context: &PageContext,
    job: &Job,
    run: Option<&RunDetail>,
    usage: &BTreeMap<String, v1::Usage>,
) -> Section {
    let ranks = job.elements.get(&0).into_iter().flat_map(|element| &element.ranks);
    let tasks = run.into_iter().flat_map(|run| &run.tasks).zip(ranks).enumerate();
    let columns = ["Task", "Agent", "CPUs", "Memory", "Output"];
    let list = List::new(&context.request, &columns, "No task has started.").of(
        tasks,
        |filter, (_, (task, _))| filter.admits(&[&task.id, &task.host]),
        |(number, (task, rank))| {
            let used = usage.get(&task.id);
            let requested = job.requested_by(rank);
            vec![
                task_link(context, &task.id),
                cells::agent(rank, &context.frame.places),
                Cell::cpus(used, requested.cpus_milli),
                Cell::memory(used, requested.memory_bytes),
                Cell::link(format!("rank {number}"), format!("{}?rank={number}", cells::path(job.id))),
            ]
        },
    );
    Section::new("Tasks", list).note("of the latest attempt")
}

fn task_link(context: &PageContext, task: &str) -> Cell {
    let framework = context.view.framework.clone();
    context.frame.places.link(Subject { framework, ..Subject::new(SubjectKind::Task, task) })
}
