//! The result of the editor's dry run: what would happen, which fields change, and where new instances would run.

use super::editable;
use crate::{api::DryRunContext, leader::term::Term};
use marathon_lite_core::{
    app::PathId,
    deployment::{Deployment, changed_fields},
    run_spec::RunSpec,
    scheduler::Placement,
};
use proto_types::wording::count;
use serde_json::Value;
use web_console::{Body, Cell, Section};

/// The most agents that are named for one app.
const AGENTS_MAX: usize = 10;

/// `notes` are sentences that come first.
pub(super) async fn sections(
    term: &Term,
    user: &access::Identity,
    dry_runs: &DryRunContext,
    id: &PathId,
    plan: Box<Deployment>,
    mut notes: Vec<String>,
) -> Vec<Section> {
    if plan.steps.is_empty() {
        return vec![Section::new("Dry run", Body::sentences(["Nothing would change"]))];
    }
    notes.push(format!("Applying would {}", plan.outline().summary()));
    let changes = changes(&plan, id);
    match dry_runs.placements(term, user, plan).await {
        Ok(placements) => notes.extend(placements.iter().flat_map(placement)),
        Err(why) => notes.push(format!("Cannot tell where instances would run: {why}")),
    }
    [Section::new("Dry run", Body::sentences(notes))].into_iter().chain(changes).collect()
}

/// None for a new app, and if only the number of instances changes.
fn changes(plan: &Deployment, id: &PathId) -> Option<Section> {
    let names = changed_fields(&RunSpec::find(&plan.original, id)?, &RunSpec::find(&plan.target, id)?);
    let sides = [plan.original.app(id)?, plan.target.app(id)?].map(|app| editable(app.render()));
    let row = |name: &String| {
        let cell = |app: &Value| field(app, name).map_or_else(Cell::none, |value| Cell::code(value.to_string()));
        vec![Cell::code(name), cell(&sides[0]), cell(&sides[1])]
    };
    let table = Body::table(&["Field", "Now", "Afterwards"], names.iter().map(row), "");
    (!names.is_empty()).then(|| Section::new("Changes", table))
}

/// The value at a name such as `labels.com.example.team`.
fn field<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object.get(name).or_else(|| name.split_once('.').and_then(|(first, rest)| field(object.get(first)?, rest)))
}

fn placement(placement: &Placement) -> impl Iterator<Item = String> {
    let Placement { agents, unplaced, reason, .. } = placement;
    let mut hosts: Vec<String> =
        agents.values().take(AGENTS_MAX).map(|(host, instances)| format!("{instances} on {host}")).collect();
    if agents.len() > AGENTS_MAX {
        hosts.push(format!("the rest on {}", count((agents.len() - AGENTS_MAX) as u64, "other agent")));
    }
    let placed = (!hosts.is_empty()).then(|| format!("New instances: {}", hosts.join(", ")));
    let who = if *unplaced > 0 { count((*unplaced).into(), "instance") } else { "They".to_owned() };
    let waiting = (!reason.is_empty()).then(|| format!("{who} would wait: {reason}"));
    placed.into_iter().chain(waiting)
}
