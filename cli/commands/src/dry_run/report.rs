//! Prints the result of a dry run.

use crate::output::{self, Output};
use proffer_client::printable;
use proffer_framework::operator::v1;
use proto_types::wording::count;
use serde_json::{Value, json};
use std::{collections::BTreeSet, io};

/// The most agents that the summary names, and the most tasks that warnings name.
const NAMED_MAX: usize = 5;
/// The most characters of a note, which contains a framework's name.
const NOTE_CHARACTERS_MAX: usize = 600;

/// What would become of the tasks of some agents.
pub(super) struct Report {
    pub(super) agents: Vec<v1::AgentRecord>,
    /// Tasks without a place come first.
    pub(super) moves: Vec<v1::Move>,
    /// The tasks that run until their replacements serve, by framework and task id.
    pub(super) starts_first: BTreeSet<(String, String)>,
    /// Where the answer is less certain, and why.
    pub(super) notes: Vec<String>,
}

impl Report {
    /// The number of tasks without a place.
    pub(super) fn unplaceable(&self) -> usize {
        self.moves.iter().filter(|one| one.to.is_none()).count()
    }

    /// Whether a task stops before a replacement serves.
    fn stops_first(&self, one: &v1::Move) -> bool {
        let starts_first =
            |task: &v1::Subject| self.starts_first.contains(&(task.framework_id.clone(), task.id.clone()));
        one.to.is_none() || !one.task.as_ref().is_some_and(starts_first)
    }

    /// What an operator should know before the drain starts. `when` starts each sentence about tasks.
    pub(super) fn warnings(&self, when: &str) -> Vec<String> {
        let task = |one: &v1::Move| one.task.as_ref().map(|task| task.id.clone()).unwrap_or_default();
        let unplaceable = self.moves.iter().filter(|one| one.to.is_none()).take(NAMED_MAX);
        let mut lines: Vec<String> = unplaceable
            .map(|one| {
                format!(
                    "{when}task {} would have no replacement until there is a place for one: {}",
                    task(one),
                    one.reason
                )
            })
            .collect();
        if let more @ 1.. = self.unplaceable().saturating_sub(NAMED_MAX) {
            let more = count(more as u64, "more task");
            lines.push(format!("{when}{more} would have no replacement until there is a place for one; `agent drain --dry-run` lists them"));
        }
        let restarted: Vec<_> = self.moves.iter().filter(|one| one.to.is_some() && self.stops_first(one)).collect();
        if let Some(first) = restarted.first() {
            let tasks = count(restarted.len() as u64, "task");
            let first = task(first);
            lines.push(format!("{when}{tasks} would stop before starting again elsewhere, such as {first}"));
        }
        lines.iter().chain(&self.notes).map(|line| printable::line(line, NOTE_CHARACTERS_MAX).to_string()).collect()
    }

    pub(super) fn print(&self, json: bool) -> io::Result<()> {
        if json { Output::new(true).value(&self.json()) } else { output::text(&self.text()) }
    }

    fn json(&self) -> Value {
        let agent = |agent: &v1::Subject| json!({"id": agent.id, "hostname": agent.name});
        let of_move = |one: &v1::Move| {
            let task = one.task.clone().unwrap_or_default();
            json!({
                "task": task.id,
                "name": task.name,
                "framework": task.framework_id,
                "from": one.from.as_ref().map(agent),
                "to": one.to.as_ref().map(agent),
                "reason": one.to.is_none().then_some(&one.reason),
                "estimated": one.estimated,
                "stops_first": self.stops_first(one),
            })
        };
        json!({
            "without": self.agents.iter().map(|agent| &agent.id).collect::<Vec<_>>(),
            "fits": self.unplaceable() == 0,
            "moves": self.moves.iter().map(of_move).collect::<Vec<_>>(),
            "notes": self.notes,
        })
    }

    fn text(&self) -> String {
        let (unplaceable, moving): (Vec<_>, Vec<_>) = self.moves.iter().partition(|one| one.to.is_none());
        let mut parts = vec![self.summary()];
        for (column, moves) in [("no place, because", unplaceable), ("to", moving)] {
            if !moves.is_empty() {
                let row = |one: &v1::Move| cells(one, one.to.is_some() && self.stops_first(one));
                parts.push(output::table(&["task", "from", column], moves.into_iter().map(row)));
            }
        }
        if !self.notes.is_empty() {
            let notes = self.notes.iter().map(|note| format!("note: {}", printable::line(note, NOTE_CHARACTERS_MAX)));
            parts.push(notes.collect::<Vec<_>>().join("\n"));
        }
        parts.join("\n\n")
    }

    fn summary(&self) -> String {
        let hostname = |agent: &v1::AgentRecord| agent.info.as_ref().map_or(&agent.id, |info| &info.hostname).clone();
        let agents = match self.agents.len() {
            ..=NAMED_MAX => self.agents.iter().map(hostname).collect::<Vec<_>>().join(", "),
            many => format!("these {many} agents"),
        };
        let tasks = count(self.moves.len() as u64, "task");
        match self.unplaceable() {
            0 if self.moves.is_empty() => {
                format!("The cluster can do without {agents}: no task would have to move.")
            }
            0 => match self.moves.iter().filter(|one| self.stops_first(one)).count() {
                0 => format!("The cluster can do without {agents}: {tasks} would move."),
                some => {
                    format!("The cluster can do without {agents}: {tasks} would move, and {some} would stop first.")
                }
            },
            unplaceable => {
                format!("The cluster cannot do without {agents}: {unplaceable} of {tasks} would have no place to go.")
            }
        }
    }
}

fn cells(one: &v1::Move, stops_first: bool) -> Vec<String> {
    let name = |agent: &v1::Subject| if agent.name.is_empty() { agent.id.clone() } else { agent.name.clone() };
    let outcome = one.to.as_ref().map_or_else(|| one.reason.clone(), name);
    let outcome = if stops_first { format!("{outcome}, stops first") } else { outcome };
    vec![
        one.task.as_ref().map(|task| task.id.clone()).unwrap_or_default(),
        one.from.as_ref().map(name).unwrap_or_default(),
        if one.estimated { format!("{outcome} (estimate)") } else { outcome },
    ]
}
