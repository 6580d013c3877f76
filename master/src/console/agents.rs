//! The list of agents, and the page of one agent.

use super::{
    actions,
    context::PageContext,
    offers, relay,
    sections::{amounts, capacity, unless_empty},
    tasks,
};
use crate::{lists, read_model::Snapshot};
use axum::{extract::Path, response::Response};
use master_core::effect::{AgentState, AgentView};
use proffer_proto::v1::explain_subject_request::Subject as Question;
use proto_types::{AgentId, agent::AdminState, subject::Subject, wording};
use std::{ops::Bound, sync::Arc};
use web_console::{Area, Body, Cell, Failure, Figure, Filter, List, Page, Section, Tone, clock};

pub(super) const TABS: [(&str, &str); 2] = [("Agents", "/ui/agents"), ("Volumes", "/ui/volumes")];

pub(super) async fn list_page(context: PageContext) -> Response {
    let mut agents: Vec<_> = context.snapshot.agents.iter().collect();
    agents.sort_by_key(|(_, agent)| (state(agent).0, agent.info.hostname.as_str()));
    let columns = ["Agent", "State", "Tasks", "CPUs used", "Memory used", "Requested", "Attributes", "Version"];
    let none = "No agent has joined. The command “proffer agent” starts one.";
    let list = List::new(&context.request, &columns, none).of(
        agents,
        |filter, (id, agent)| matches_filter(filter, id, agent),
        |(id, agent)| row(&context, id, agent),
    );
    context.render(&Page::new("Agents").tabs(&TABS, "Agents").section(Section::new("", list)), Area::Agents)
}

pub(super) fn matches_filter(filter: &Filter, id: &AgentId, agent: &AgentView) -> bool {
    let info = &agent.info;
    let attributes = agent.info.attributes.to_string();
    let [region, zone] = [&info.region, &info.zone].map(|place| place.as_deref().unwrap_or_default());
    filter.admits(&[id.as_str(), &info.hostname, state(agent).1, &attributes, region, zone, &info.version])
}

fn row(context: &PageContext, id: &AgentId, agent: &AgentView) -> Vec<Cell> {
    let info = &agent.info;
    let (tone, state) = state(agent);
    let used = context.used(&Subject::agent(id, ""));
    let [cpus, memory] = amounts(used.as_ref(), |name| info.resources.scalar(name));
    let requested = proffer_proto::v1::Usage::requested(|name| agent.used.scalar(name));
    let requested =
        format!("{} cpus, {}", wording::cpus(requested.cpus_milli()), wording::bytes(requested.memory_bytes()));
    vec![
        context.agent_link(id, &info.hostname),
        Cell::state(tone, state),
        Cell::number(agent.tasks),
        cpus,
        memory,
        Cell::number(requested),
        Cell::text(info.attributes.to_string()),
        Cell::text(&info.version),
    ]
}

pub(super) fn state(agent: &AgentView) -> (Tone, &'static str) {
    match (agent.state, agent.duty) {
        (AgentState::Gone, _) => (Tone::Off, "gone"),
        _ if agent.is_silent() => (Tone::Warn, "does not answer"),
        _ if let Some(worst) = agent.conditions.iter().find(|one| !one.kind.is_warning()) => {
            (if worst.kind.stops_all_work() { Tone::Bad } else { Tone::Warn }, worst.kind.title())
        }
        (AgentState::Connected, AdminState::Active) => (Tone::Good, "active"),
        (AgentState::Connected, AdminState::Draining(_)) => (Tone::Busy, "draining"),
        (AgentState::Connected, duty) => (Tone::Off, duty.name()),
        (_, AdminState::Drained(_)) => (Tone::Off, "drained, away"),
        (AgentState::Unreachable, _) => (Tone::Bad, "unreachable"),
        (AgentState::Disconnected, _) => (Tone::Warn, "disconnected"),
        (AgentState::Recovered, _) => (Tone::Warn, "not back yet"),
    }
}

pub(super) fn find<'a>(snapshot: &'a Snapshot, id: &str) -> Result<(&'a AgentId, &'a Arc<AgentView>), Failure> {
    let found = AgentId::new(id).ok().and_then(|id| snapshot.agents.get_key_value(&id));
    found.ok_or_else(|| Failure::not_found(format!("there is no agent {id}; the history may still have its events")))
}

pub(super) async fn page(context: PageContext, Path(id): Path<String>) -> Result<Response, Failure> {
    let (id, agent) = find(&context.snapshot, &id)?;
    let subject = Subject::agent(id, &agent.info.hostname);
    let (tone, state) = state(agent);
    let (why, timeline) = tokio::join!(context.why(Question::AgentId(id.to_string())), context.timeline(&subject));
    let mut figures = vec![Figure::new("Tasks", agent.tasks).note(offers::of_agent(agent))];
    let used = context.used(&subject).unwrap_or_default();
    figures.extend(capacity(&agent.info.resources.quantities(), &agent.used.quantities(), &used));
    let tasks = lists::on_agent(&context.snapshot, id, Bound::Unbounded);
    let page = Page::new(&agent.info.hostname)
        .crumb(Cell::link("Agents", "/ui/agents"))
        .state(tone, state)
        .summary(format!("{} for {}", agent.state.name(), clock::age(agent.since.0)))
        .actions(actions::of_agent(&context, id, agent))
        .section(context.problems_of(std::slice::from_ref(&subject)))
        .section(Section::new("", Body::figures(figures)))
        .section(context.last_hour(Some(&subject)))
        .section(why)
        .pair(timeline, Section::new("Details", facts(id, agent)))
        .section(Section::new("Tasks", tasks::list(&context, tasks, "No task runs here.")));
    Ok(context.render(&page, Area::Agents))
}

fn facts(id: &AgentId, agent: &AgentView) -> Body {
    let info = &agent.info;
    let maintenance = agent.unavailability.map(|planned| match planned.end {
        Some(end) => format!("from {} until {}", clock::minute(planned.start.0), clock::minute(end.0)),
        None => format!("from {}", clock::minute(planned.start.0)),
    });
    let deadline = agent.duty.drain().and_then(|drain| drain.deadline).map(|deadline| Cell::time(deadline.0));
    let address = unless_empty(&info.address, Cell::text);
    Body::listed_facts([
        ("Id", vec![Cell::code(id.as_str())]),
        ("Address", address.into_iter().map(|cell| cell.to(relay::agent_path(id, agent))).collect()),
        ("Resources", vec![Cell::code(info.resources.to_string())]),
        ("Attributes", unless_empty(&info.attributes, Cell::code)),
        ("Region", info.region.iter().map(Cell::text).collect()),
        ("Zone", info.zone.iter().map(Cell::text).collect()),
        ("Reservations", agent.reservations.iter().map(|reservation| Cell::code(reservation.id.as_str())).collect()),
        ("Volumes", agent.volumes().map(|volume| Cell::link(volume.info.id.as_str(), "/ui/volumes")).collect()),
        ("Maintenance", maintenance.iter().map(Cell::text).collect()),
        ("Drain deadline", deadline.into_iter().collect()),
        ("Isolation", unless_empty(&info.isolation, Cell::text)),
        ("Version", unless_empty(&info.version, Cell::text)),
    ])
}
