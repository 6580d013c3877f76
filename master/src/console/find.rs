//! The search in the header: objects of every kind, by the same words as their own lists.

use super::{
    agents,
    apps_and_jobs::{self, AppsAndJobs},
    context::PageContext,
    frameworks, tasks,
};
use axum::response::Response;
use proto_types::subject::{Subject, SubjectKind};
use std::collections::BTreeMap;
use web_console::{
    Area, Body, Cell, Filter, List, Page, Section, Tone,
    places::{BATCH, encode},
};

type Found = (Subject, Cell);

pub(super) async fn page(context: PageContext) -> Response {
    let row = |(subject, state): Found| {
        let kind = Cell::text(subject.kind.name());
        vec![context.places.link(subject), kind, state]
    };
    let filter = context.request.filter();
    let AppsAndJobs { objects, gaps } =
        if filter.is_empty() { AppsAndJobs::default() } else { apps_and_jobs::read(&context).await };
    let found = if filter.is_empty() { Vec::new() } else { search(&context, &filter, objects) };
    let list =
        List::new(&context.request, &["Name", "Kind", "State"], "Nothing was found.").of(found, |_, _| true, row);
    let query = format!("?q={}", encode(context.request.words()));
    let elsewhere = [
        ("Events in the history", context.places.on_master(&format!("/ui/history{query}"))),
        ("Jobs that have ended", context.places.on_framework(BATCH, "", &format!("/ui/jobs{query}"))),
    ];
    let elsewhere = elsewhere.into_iter().filter_map(|(label, href)| Some(Cell::link(label, href?))).collect();
    let page = gaps.into_iter().fold(Page::new("Find"), |page, gap| page.section(Section::new("", Body::down(gap))));
    let page = page
        .section(Section::new("", list))
        .section(Section::new("", Body::listed_facts([("Search further", elsewhere)])));
    context.render(&page, Area::Other)
}

fn state((tone, state): (Tone, &str)) -> Cell {
    Cell::state(tone, state)
}

/// `listed` are the apps and jobs that frameworks have, with their states.
fn search(context: &PageContext, filter: &Filter, listed: Vec<(Subject, String)>) -> Vec<Found> {
    let snapshot = &context.snapshot;
    let tasks: Vec<_> = snapshot
        .tasks
        .iter()
        .filter(|(key, task)| context.sees_task(key) && tasks::matches_filter(context, filter, key, task))
        .collect();
    let of_tasks = tasks.iter().filter_map(|(key, task)| Some((tasks::parent(key, task)?, String::new())));
    let mut parents = BTreeMap::new();
    for (parent, state) in
        of_tasks.chain(listed).filter(|(parent, state)| filter.admits(&[&parent.id, &parent.name, state]))
    {
        parents.insert(parent.clone().named(""), (parent, Cell::text(state)));
    }
    let mut found: Vec<Found> = parents.into_values().collect();
    for (id, agent) in snapshot.agents.iter().filter(|_| context.visibility.is_complete()) {
        if agents::matches_filter(filter, id, agent) {
            found.push((Subject::agent(id, &agent.info.hostname), state(agents::state(agent))));
        }
    }
    for (id, framework) in &snapshot.frameworks {
        if context.sees_framework(id, framework) && frameworks::matches_filter(filter, id, framework) {
            let subject = Subject::new(SubjectKind::Framework, id).named(&framework.info.name);
            found.push((subject, state(frameworks::state(framework))));
        }
    }
    let roles =
        snapshot.roles.keys().filter(|role| context.visibility.role(role.as_str()) && filter.admits(&[role.as_str()]));
    found.extend(roles.map(|role| (Subject::new(SubjectKind::Role, role), Cell::none())));
    found
        .extend(tasks.into_iter().map(|(key, task)| (Subject::task(key), state(tasks::state_on_agent(context, task)))));
    found
}
