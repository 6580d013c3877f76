//! The agent itself on its page: its state, problems, resources and settings.

use crate::{resources::disk::Disk, usage::Current};
use agent_core::AgentView;
use proffer_proto::v1;
use proto_types::{
    subject::Subject,
    time::Wall,
    wording::{bytes, count, cpus, shell_word},
};
use web_console::{Body, Cell, Figure, Page, Places, Section, Tone};

/// `agent` is none while the journal is read.
pub(super) fn page(agent: Option<&AgentView>, current: &Current, places: &Places) -> Page {
    let Some(agent) = agent else { return Page::new("Agent").state(Tone::Busy, "starting") };
    let failing = agent.conditions.iter().find(|condition| !condition.kind.is_warning());
    let (tone, state) = match (agent.registered, failing) {
        (false, _) => (Tone::Bad, "not connected"),
        (true, Some(condition)) => (Tone::Bad, condition.kind.title()),
        (true, None) => (Tone::Good, "connected"),
    };
    let mut page = Page::new(&agent.info.hostname)
        .state(tone, state)
        .summary(count(current.tasks.len() as u64, "task"))
        .section(Section::new("Problems", Body::problems(&problems(agent, current), places)));
    if !agent.registered {
        let why = [
            "Its tasks keep running, but the agent gets no new ones.",
            "It keeps trying to connect, and its log says why it fails.",
        ];
        page = page.section(Section::new("No master", Body::sentences(why)));
    }
    let resources = Section::new("Resources", figures(agent, current))
        .note("the amounts that tasks requested, and the usage of the whole machine");
    page.section(resources)
}

fn problems(agent: &AgentView, current: &Current) -> Vec<v1::Problem> {
    let Some(id) = &agent.id else { return Vec::new() };
    let subject = Subject::agent(id, &agent.info.hostname);
    let argument = shell_word(id.as_str());
    let since = |kind| current.conditions_since.get(&kind).copied().unwrap_or(Wall(0));
    let problems = agent
        .conditions
        .iter()
        .map(|one| one.problem(subject.clone(), &argument, since(one.kind), !current.tasks.is_empty()));
    problems.map(Into::into).collect()
}

fn figures(agent: &AgentView, current: &Current) -> Body {
    let requested = current.machine.requested;
    let used = current.machine.used;
    let whole = v1::Usage::requested(|name| agent.info.resources.scalar(name));
    let shares = |label, amount: fn(&v1::Usage) -> Option<u64>, show| {
        Figure::shares(label, amount(&requested).unwrap_or(0), amount(&used), amount(&whole).unwrap_or(0), show)
    };
    let network = used.received_bytes_per_second.zip(used.sent_bytes_per_second).map(|(received, sent)| {
        Figure::new("Network", format!("{}/s in", bytes(received))).note(format!("{}/s out", bytes(sent)))
    });
    let figures = [
        shares("CPUs", |usage| usage.cpus_milli, cpus as fn(u64) -> String),
        shares("Memory", |usage| usage.memory_bytes, bytes),
        shares("Disk", |usage| usage.disk_bytes, bytes),
    ];
    Body::figures(figures.into_iter().chain(used.threads.map(|threads| Figure::new("Threads", threads))).chain(network))
}

/// `master` is the address of the master that admitted the agent last.
pub(super) fn facts(agent: &AgentView, master: &str, disk: Option<Disk>, places: &Places) -> Body {
    let master = match (agent.registered, master) {
        (true, _) => Cell::text(master).to(places.on_master("/")).note("connected"),
        (false, "") => Cell::state(Tone::Bad, "not connected"),
        (false, _) => Cell::state(Tone::Bad, "not connected").note(format!("last at {master}")),
    };
    let id = agent.id.as_ref().map(|id| places.link(Subject::agent(id, "")));
    let room = disk.map(|disk| Cell::text(bytes(disk.free_bytes)).note(format!("of {}", bytes(disk.size_bytes))));
    let attributes = Some(agent.info.attributes.to_string()).filter(|text| !text.is_empty());
    Body::listed_facts([
        ("Master", vec![master]),
        ("Id", Vec::from_iter(id)),
        ("Version", vec![Cell::text(&agent.info.version)]),
        ("Isolation", vec![Cell::text(&agent.info.isolation)]),
        ("Free disk", Vec::from_iter(room)),
        ("Resources", vec![Cell::code(agent.info.resources.to_string())]),
        ("Attributes", Vec::from_iter(attributes.map(Cell::code))),
    ])
}
