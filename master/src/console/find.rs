//! The search in the header: objects of every kind, by the same words as their own lists.

use super::{agents, frameworks, scene::Scene, tasks};
use axum::response::Response;
use proto_types::subject::{Subject, SubjectKind};
use std::collections::BTreeSet;
use web_console::{
    Area, Body, Cell, Filter, List, Page, Section, Tone,
    places::{BATCH, MARATHON, encode},
};

/// An object that was found, and its state.
type Found = (Subject, Option<(Tone, &'static str)>);

pub(super) async fn page(scene: Scene) -> Response {
    let row = |(subject, state): Found| {
        let kind = Cell::text(subject.kind.name());
        vec![scene.places.link(subject), kind, state.map_or_else(Cell::none, |(tone, state)| Cell::state(tone, state))]
    };
    let filter = scene.visit.filter();
    let found = if filter.is_empty() { Vec::new() } else { search(&scene, &filter) };
    let list = List::new(&scene.visit, &["Name", "Kind", "State"], "Nothing was found.").of(found, |_, _| true, row);
    let query = format!("?q={}", encode(scene.visit.words()));
    let elsewhere = [
        ("Events in the history", scene.places.on_master(&format!("/ui/history{query}"))),
        ("Apps, including those without instances", scene.places.on_framework(MARATHON, "", &format!("/ui/{query}"))),
        ("Jobs, including waiting ones", scene.places.on_framework(BATCH, "", &format!("/ui/{query}"))),
    ];
    let elsewhere = elsewhere.into_iter().filter_map(|(label, href)| Some(Cell::link(label, href?))).collect();
    let page = Page::new("Find")
        .section(Section::new("", list))
        .section(Section::new("", Body::listed_facts([("Search further", elsewhere)])));
    scene.render(&page, Area::Other)
}

fn search(scene: &Scene, filter: &Filter) -> Vec<Found> {
    let snapshot = &scene.snapshot;
    let tasks: Vec<_> = snapshot
        .tasks
        .iter()
        .filter(|(key, task)| scene.sees_task(key) && tasks::passes(scene, filter, key, task))
        .collect();
    let parents: BTreeSet<_> = tasks.iter().filter_map(|(key, task)| tasks::parent(key, task)).collect();
    let mut found: Vec<Found> =
        parents.into_iter().filter(|parent| filter.admits(&[&parent.id])).map(|parent| (parent, None)).collect();
    for (id, agent) in snapshot.agents.iter().filter(|_| scene.sight.is_complete()) {
        if agents::passes(filter, id, agent) {
            found.push((Subject::agent(id, &agent.info.hostname), Some(agents::state(agent))));
        }
    }
    for (id, framework) in &snapshot.frameworks {
        if scene.sees_framework(id, framework) && frameworks::passes(filter, id, framework) {
            let subject = Subject::new(SubjectKind::Framework, id).named(&framework.info.name);
            found.push((subject, Some(frameworks::state(framework))));
        }
    }
    let roles = snapshot.roles.keys().filter(|role| scene.sight.role(role.as_str()) && filter.admits(&[role.as_str()]));
    found.extend(roles.map(|role| (Subject::new(SubjectKind::Role, role), None)));
    found.extend(tasks.into_iter().map(|(key, task)| (Subject::task(key), Some(tasks::state(task)))));
    found
}
