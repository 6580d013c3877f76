//! The search in the header: objects of every kind, by the same words as their own lists.

use super::{
    agents,
    apps_and_jobs::{self, Catalogue},
    context::Scene,
    frameworks, tasks,
};
use axum::response::Response;
use proto_types::subject::{Subject, SubjectKind};
use std::collections::BTreeMap;
use web_console::{
    Area, Body, Cell, Filter, List, Page, Section, Tone,
    places::{BATCH, encode},
};

/// An object that was found, and its state.
type Found = (Subject, Cell);

pub(super) async fn page(scene: Scene) -> Response {
    let row = |(subject, state): Found| {
        let kind = Cell::text(subject.kind.name());
        vec![scene.places.link(subject), kind, state]
    };
    let filter = scene.visit.filter();
    let Catalogue { objects, gaps } =
        if filter.is_empty() { Catalogue::default() } else { apps_and_jobs::read(&scene).await };
    let found = if filter.is_empty() { Vec::new() } else { search(&scene, &filter, objects) };
    let list = List::new(&scene.visit, &["Name", "Kind", "State"], "Nothing was found.").of(found, |_, _| true, row);
    let query = format!("?q={}", encode(scene.visit.words()));
    let elsewhere = [
        ("Events in the history", scene.places.on_master(&format!("/ui/history{query}"))),
        ("Jobs that have ended", scene.places.on_framework(BATCH, "", &format!("/ui/jobs{query}"))),
    ];
    let elsewhere = elsewhere.into_iter().filter_map(|(label, href)| Some(Cell::link(label, href?))).collect();
    let page = gaps.into_iter().fold(Page::new("Find"), |page, gap| page.section(Section::new("", Body::down(gap))));
    let page = page
        .section(Section::new("", list))
        .section(Section::new("", Body::listed_facts([("Search further", elsewhere)])));
    scene.render(&page, Area::Other)
}

fn state((tone, state): (Tone, &str)) -> Cell {
    Cell::state(tone, state)
}

/// `listed` are the apps and jobs that frameworks have, with their states.
fn search(scene: &Scene, filter: &Filter, listed: Vec<(Subject, String)>) -> Vec<Found> {
    let snapshot = &scene.snapshot;
    let tasks: Vec<_> = snapshot
        .tasks
        .iter()
        .filter(|(key, task)| scene.sees_task(key) && tasks::passes(scene, filter, key, task))
        .collect();
    let of_tasks = tasks.iter().filter_map(|(key, task)| Some((tasks::parent(key, task)?, String::new())));
    let mut parents = BTreeMap::new();
    for (parent, state) in
        of_tasks.chain(listed).filter(|(parent, state)| filter.admits(&[&parent.id, &parent.name, state]))
    {
        parents.insert(parent.clone().named(""), (parent, Cell::text(state)));
    }
    let mut found: Vec<Found> = parents.into_values().collect();
    for (id, agent) in snapshot.agents.iter().filter(|_| scene.sight.is_complete()) {
        if agents::passes(filter, id, agent) {
            found.push((Subject::agent(id, &agent.info.hostname), state(agents::state(agent))));
        }
    }
    for (id, framework) in &snapshot.frameworks {
        if scene.sees_framework(id, framework) && frameworks::passes(filter, id, framework) {
            let subject = Subject::new(SubjectKind::Framework, id).named(&framework.info.name);
            found.push((subject, state(frameworks::state(framework))));
        }
    }
    let roles = snapshot.roles.keys().filter(|role| scene.sight.role(role.as_str()) && filter.admits(&[role.as_str()]));
    found.extend(roles.map(|role| (Subject::new(SubjectKind::Role, role), Cell::none())));
    found.extend(tasks.into_iter().map(|(key, task)| (Subject::task(key), state(tasks::state_on_agent(scene, task)))));
    found
}
