//! The list of an app's instances. A pod's instance has one row per container.

use super::{PageContext, state::bytes};
use marathon_lite_core::{
    app::{AppResources, Timestamp},
    instances::{Condition, Instance},
    run_spec::RunSpec,
};
use proffer_proto::v1;
use proto_types::{
    TaskId,
    subject::{Subject, SubjectKind},
};
use std::collections::BTreeMap;
use web_console::{Cell, Filter, List, Section, Tone};

const COLUMNS: [&str; 7] = ["Instance", "State", "Agent", "Ports", "Started", "CPUs", "Memory"];

/// `usage` is by task id.
pub(super) fn section(context: &PageContext<'_>, spec: &RunSpec, usage: &BTreeMap<String, v1::Usage>) -> Section {
    let restarts = context.view.restarts_of(spec).filter(|_| context.view.is_restarting(spec, context.now));
    let failing_since = restarts.and_then(|restarts| Some(restarts.streak.as_ref()?.since));
    let state = |one: &Instance| state(one, failing_since);
    let all = || context.view.instances_of(spec.id());
    let problems_first = all().filter(|one| !one.serves()).chain(all().filter(|one| one.serves()));
    let tasks = problems_first.flat_map(|one| one.tasks().map(move |task| (one, task)));
    let passes =
        |filter: &Filter, (one, task): &(&Instance, &TaskId)| filter.admits(&[task.as_str(), state(one).1, &one.host]);
    let row = |(one, task): (&Instance, &TaskId)| row(context, spec, one, state(one), task, usage.get(task.as_str()));
    let list = List::new(context.page_request, &COLUMNS, "No instance exists right now.").of(tasks, passes, row);
    Section::new("Instances", list).note("resources show the used and the requested amount")
}

/// A task's short name: the start of its instance's UUID, and in a pod the name of its container.
pub(super) fn short_name(task: &str) -> String {
    let is_uuid = |part: &&str| part.len() == 36 && part.matches('-').count() == 4;
    let mut parts = task.rsplitn(3, '.');
    match (parts.next(), parts.next()) {
        (Some(last), _) if is_uuid(&last) => last.chars().take(8).collect(),
        (Some(container), Some(uuid)) => format!("{}.{container}", uuid.chars().take(8).collect::<String>()),
        _ => task.to_owned(),
    }
}

fn row(
    context: &PageContext<'_>,
    spec: &RunSpec,
    one: &Instance,
    (tone, state): (Tone, &str),
    task: &TaskId,
    used: Option<&v1::Usage>,
) -> Vec<Cell> {
    let places = &context.frame.places;
    let subject = context.view.subject(SubjectKind::Task, task);
    let is_old = one.config_version != spec.config_version();
    let requested = requested(&context.view.kept_spec(one).unwrap_or_else(|| spec.clone()), one, task);
    let ports: Vec<String> = one.host_ports.iter().map(u16::to_string).collect();
    vec![
        Cell::code(short_name(task.as_str())).to(places.page(&subject.into())),
        Cell::state(tone, state).note(if is_old { "old version" } else { "" }),
        places.link(Subject::agent(&one.agent, &one.host)),
        Cell::text(ports.join(", ")),
        one.started_at.map_or_else(Cell::none, |started| Cell::time(started.millis())),
        Cell::cpus(used, requested.cpus.milli()),
        Cell::memory(used, bytes(requested.mem)),
    ]
}

/// What one task of an instance has asked for.
fn requested(spec: &RunSpec, instance: &Instance, task: &TaskId) -> AppResources {
    let name = instance.containers.iter().find(|container| container.task == *task).map(|container| &container.name);
    let container = spec.pod().and_then(|pod| pod.containers.iter().find(|container| Some(&container.name) == name));
    container.map_or_else(|| spec.resources(), |container| container.resources)
}

/// `failing_since` is the start of the app's crash loop, if it has one.
fn state(instance: &Instance, failing_since: Option<Timestamp>) -> (Tone, &'static str) {
    let is_failing = instance.health.iter().any(|check| check.alive == Some(false) && check.consecutive_failures > 0);
    match instance.condition {
        _ if instance.is_unreachable() => (Tone::Warn, "unreachable"),
        _ if instance.is_going() => (Tone::Busy, "stopping"),
        condition if condition.is_starting() => (Tone::Busy, "starting"),
        Condition::Task(state) if state.is_terminal() => (Tone::Off, "ended"),
        _ if is_failing => (Tone::Warn, "unhealthy"),
        _ if !instance.serves() => (Tone::Busy, "not ready"),
        _ if failing_since.is_some_and(|since| instance.staged_at >= since) => (Tone::Busy, "restarted"),
        _ if instance.health.is_empty() => (Tone::Good, "running"),
        _ => (Tone::Good, "healthy"),
    }
}
