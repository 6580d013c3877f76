//! Where the new instances of applied documents would run.

use super::plan::Change;
use crate::output::{self, Listed, Output};
use marathon_lite_api::{
    WithJson,
    plans::{AgentPlacement, ApplyPlan, Placement},
};
use proffer_client::printable;
use proto_types::wording::count;
use serde_json::Value;
use std::{collections::BTreeMap, io};

/// The most agents that the table names for one app or pod.
const AGENTS_MAX: usize = 8;
/// The most characters of an error of marathon-lite.
const CHARACTERS_MAX: usize = 600;

/// Prints the changes of a dry run, with the placements in marathon-lite's answer.
pub(super) fn print(changes: &[Change], planned: &ApplyPlan, json: bool) -> io::Result<()> {
    let placements = planned.placements.as_deref().unwrap_or_default();
    if json {
        Output::new(true).value(&with_placements(changes, placements))?;
    } else {
        Output::new(false).list(changes)?;
        if !placements.is_empty() {
            let rows = placements.iter().flat_map(|placement| rows(&placement.value));
            let table = output::table(&["id", "#new instances", "placement"], rows);
            output::text(&format!("\n{table}"))?;
        }
    }
    if planned.placements.is_none() && changes.iter().any(|change| change.runs().is_some()) {
        let why = planned.placements_error.as_deref().unwrap_or("marathon-lite runs an earlier release");
        eprintln!("cannot tell where new instances would run: {}", printable::line(why, CHARACTERS_MAX));
    }
    Ok(())
}

/// The changes as JSON. Those with new instances have a `placement`.
fn with_placements(changes: &[Change], placements: &[WithJson<Placement>]) -> Value {
    let by_id: BTreeMap<&str, &Value> =
        placements.iter().map(|placement| (placement.value.id.as_str(), &placement.json)).collect();
    let with_placement = |change: &Change| {
        let mut json = change.json();
        if let Some(placement) = change.runs().and_then(|id| by_id.get(id)) {
            json["placement"] = (*placement).clone();
        }
        json
    };
    changes.iter().map(with_placement).collect()
}

/// One row for the instances with a place, and one for those without.
fn rows(placement: &Placement) -> impl Iterator<Item = Vec<String>> {
    let Placement { id, agents, unplaced, reason } = placement;
    let on_agent = |agent: &AgentPlacement| format!("{} on {}", agent.instances, agent.host);
    let mut places: Vec<String> = agents.iter().take(AGENTS_MAX).map(on_agent).collect();
    if agents.len() > AGENTS_MAX {
        places.push(format!("the rest on {}", count((agents.len() - AGENTS_MAX) as u64, "more agent")));
    }
    let placed = agents.iter().map(|agent| agent.instances).sum();
    if *unplaced == 0 && !reason.is_empty() {
        places.push(format!("but not yet: {reason}"));
    }
    let rows = [(placed, places.join(", ")), (*unplaced, format!("no place: {reason}"))];
    rows.into_iter()
        .filter(|(count, _)| *count > 0)
        .map(move |(count, place)| vec![id.clone(), count.to_string(), place])
}
