//! The first page: what is wrong, then the cluster as a whole.

use super::{context::PageContext, roles, sections::capacity, tasks};
use axum::response::Response;
use master_core::effect::AgentState;
use proffer_proto::v1;
use proto_types::{TaskState, wording};
use web_console::{Area, Body, Cell, Figure, Page, Section, Tone, clock, is_loopback, places};

const ROWS_MAX: u32 = 8;

pub(super) async fn page(context: PageContext) -> Response {
    if !context.visibility.is_complete() {
        return context.render(&own_tasks(&context), Area::Overview);
    }
    let title = match context.causes().len() {
        0 => "Nothing needs attention".to_owned(),
        1 => "1 thing needs attention".to_owned(),
        count => format!("{count} things need attention"),
    };
    let shares = Section::new("Largest roles", roles::largest(&context, ROWS_MAX as usize));
    let page = Page::new(title)
        .section(Section::new("", Body::problems(context.causes(), &context.places)))
        .section(Section::new("Cluster", Body::figures(figures(&context))))
        .pair(shares.more("All roles", Some("/ui/roles".to_owned())), recent(&context).await)
        .section(Section::new("Servers", servers(&context)).note(&context.status.registry))
        .section(context.last_hour(None));
    context.render(&page, Area::Overview)
}

/// The page of somebody who may only see what is theirs.
fn own_tasks(context: &PageContext) -> Page {
    let why = context.request.caller.lacks(&access::Permission::View).0;
    Page::new("Your tasks")
        .section(Section::new("", tasks::list(context, context.snapshot.tasks.iter(), "You have no tasks.")))
        .section(Section::new("Cluster", Body::down(why)))
}

fn figures(context: &PageContext) -> Vec<Figure> {
    let counts = &context.snapshot.counts;
    let state = |state| counts.agents.get(&state).copied().unwrap_or(0);
    let away = [AgentState::Unreachable, AgentState::Disconnected, AgentState::Recovered];
    let duties = counts.duties.iter().filter(|(duty, _)| **duty != "active").map(|(duty, count)| (*count, *duty));
    let silent = [(counts.silent_agents, "not answering")];
    let exceptions = list(away.into_iter().map(|one| (state(one), one.name())).chain(silent).chain(duties));
    let connected = state(AgentState::Connected);
    let usual = if connected == 0 { "none has joined" } else { "all in service" };
    let all = connected + away.into_iter().map(state).sum::<u64>();
    let agents = Figure::new("Agents", connected - counts.silent_agents).of(all);
    let tasks = |state| counts.tasks.get(&state).copied().unwrap_or(0);
    let others = [
        (tasks(TaskState::Staging) + tasks(TaskState::Starting), "starting"),
        (tasks(TaskState::Killing), "ending"),
        (tasks(TaskState::Unreachable), "unreachable"),
    ];
    let frameworks = || format!("in {}", wording::count(counts.frameworks_connected, "framework"));
    let used = context.shared.usages.latest(None).and_then(|record| record.used).unwrap_or_default();
    let mut figures = vec![
        agents.note(exceptions.as_deref().unwrap_or(usual)),
        Figure::new("Running tasks", tasks(TaskState::Running)).note(list(others).unwrap_or_else(frameworks)),
    ];
    figures.extend(capacity(&counts.total, &counts.used, &used));
    figures
}

/// Such as `1 unreachable, 2 draining`. None: all counts are 0.
fn list<'a>(counts: impl IntoIterator<Item = (u64, &'a str)>) -> Option<String> {
    let parts = counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, word)| format!("{count} {word}"));
    parts.reduce(|list, part| format!("{list}, {part}"))
}

/// The latest events. Those of every task and job would drown all others.
async fn recent(context: &PageContext) -> Section {
    let without_kinds = [super::history::TASK_ENDED, "job_submitted", "job_started"].map(str::to_owned).into();
    let events = context.events(v1::ListEventsRequest { without_kinds, limit: ROWS_MAX, ..Default::default() }).await;
    let body =
        events.map_or_else(|status| Body::down(status.message()), |events| Body::timeline(&events, &context.places));
    Section::new("What happened", body).more("All events", Some("/ui/history".to_owned()))
}

fn servers(context: &PageContext) -> Body {
    let leader = context.status.cluster.iter().map(|cluster| {
        let state = Cell::state(Tone::Good, "leads").note(format!("for {}", clock::age(cluster.elected_ms)));
        vec![Cell::text("master"), Cell::text(&cluster.leader), state, Cell::text(&cluster.version)]
    });
    let others = context.status.servers.iter().filter_map(|server| {
        let said = server.announcement.as_ref()?;
        let state = match (server.down.as_str(), said.is_standby) {
            ("", false) => Cell::state(Tone::Good, "up"),
            ("", true) => Cell::state(Tone::Good, "standby"),
            (why, _) => Cell::state(Tone::Off, "down").note(why),
        };
        let address = match places::relay_path(server)
            .or_else(|| places::pages_of(server, &context.request).map(str::to_owned))
        {
            None if !said.url.is_empty() && !server.machine.is_empty() => {
                let machine = if is_loopback(&server.machine) { "the leader's machine" } else { &server.machine };
                Cell::text(&said.address).note(format!("only on {machine}"))
            }
            url => Cell::text(&said.address).to(url.filter(|_| server.down.is_empty())),
        };
        Some(vec![Cell::text(&said.role), address, state, Cell::text(&said.version)])
    });
    Body::table(&["Role", "Address", "State", "Version"], leader.chain(others), "")
}
