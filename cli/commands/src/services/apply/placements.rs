//! Where the new instances of applied documents would run.

use super::plan::Change;
use crate::output::{self, Listed, Output};
use proffer_client::printable;
use proto_types::wording::count;
use serde_json::Value;
use std::{collections::BTreeMap, io};

/// The most agents that the table names for one app or pod.
const AGENTS_MAX: usize = 8;
/// The most characters of an error of marathon-lite.
const CHARACTERS_MAX: usize = 600;

/// Prints the changes of a dry run, with the placements in marathon-lite's answer.
pub(super) fn print(changes: &[Change], planned: &Value, json: bool) -> io::Result<()> {
    let placements = planned["placements"].as_array().map_or(&[][..], Vec::as_slice);
    if json {
        Output::new(true).value(&with_placements(changes, placements))?;
    } else {
        Output::new(false).list(changes)?;
        if !placements.is_empty() {
            let table = output::table(&["id", "#new instances", "placement"], placements.iter().flat_map(rows));
            output::text(&format!("\n{table}"))?;
        }
    }
    if planned["placements"].is_null() && changes.iter().any(|change| change.runs().is_some()) {
        let why = planned["placementsError"].as_str().unwrap_or("marathon-lite runs an earlier release");
        eprintln!("cannot tell where new instances would run: {}", printable::line(why, CHARACTERS_MAX));
    }
    Ok(())
}

/// The changes as JSON. Those with new instances have a `placement`.
fn with_placements(changes: &[Change], placements: &[Value]) -> Value {
    let by_id: BTreeMap<&str, &Value> = placements.iter().filter_map(|one| Some((one["id"].as_str()?, one))).collect();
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
fn rows(placement: &Value) -> impl Iterator<Item = Vec<String>> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let agents = placement["agents"].as_array().map_or(&[][..], Vec::as_slice);
    let on_agent = |agent: &Value| format!("{} on {}", agent["instances"], text(&agent["host"]));
    let mut places: Vec<String> = agents.iter().take(AGENTS_MAX).map(on_agent).collect();
    if agents.len() > AGENTS_MAX {
        places.push(format!("the rest on {}", count((agents.len() - AGENTS_MAX) as u64, "more agent")));
    }
    let placed = agents.iter().filter_map(|agent| agent["instances"].as_u64()).sum();
    let unplaced = placement["unplaced"].as_u64().unwrap_or_default();
    let reason = text(&placement["reason"]);
    if unplaced == 0 && !reason.is_empty() {
        places.push(format!("but not yet: {reason}"));
    }
    let rows = [(placed, places.join(", ")), (unplaced, format!("no place: {reason}"))];
    rows.into_iter()
        .filter(|(count, _)| *count > 0)
        .map(move |(count, place)| vec![text(&placement["id"]), count.to_string(), place])
}
