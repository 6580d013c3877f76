//! The conditions of agents, as problems.

use super::{SINGLE_MAX, SUBJECTS_MAX, names};
use crate::effect::AgentView;
use proto_types::{AgentCondition, AgentId, ConditionKind, problem::Problem, subject::Subject, time::Wall};
use std::collections::BTreeMap;

/// An agent with its name in commands, and its first condition of one kind.
type Case<'a> = (&'a AgentId, &'a AgentView, String, &'a AgentCondition);

/// One problem for each agent and kind, or one for all agents with that kind. The detector keeps the earliest start.
pub(super) fn problems<'a>(
    agents: impl Iterator<Item = (&'a AgentId, &'a AgentView, String)>,
    now: Wall,
) -> Vec<Problem> {
    let mut by_kind: BTreeMap<ConditionKind, Vec<Case<'_>>> = BTreeMap::new();
    for (id, view, argument) in agents {
        for same in view.conditions.chunk_by(|one, next| one.kind == next.kind) {
            by_kind.entry(same[0].kind).or_default().push((id, view, argument.clone(), &same[0]));
        }
    }
    let entries = by_kind.values().flat_map(|same| same.chunks(if same.len() > SINGLE_MAX { same.len() } else { 1 }));
    entries.map(|same| problem(same, now)).collect()
}

fn problem(same: &[Case<'_>], now: Wall) -> Problem {
    let subject = |(id, view, ..): &Case<'_>| Subject::agent(id, &view.info.hostname);
    let (_, view, argument, first) = &same[0];
    let mut problem = first.problem(subject(&same[0]), argument, now, same.iter().any(|(_, view, ..)| view.tasks > 0));
    let others: Vec<&str> =
        view.conditions.iter().filter(|one| one.kind == first.kind).skip(1).map(|one| &*one.subject).collect();
    if !others.is_empty() {
        problem.reason = format!("{} The same holds for {}.", problem.reason, names(others.into_iter()));
    }
    if same.len() > 1 {
        let hostnames = names(same.iter().map(|(_, view, ..)| view.info.hostname.as_str()));
        problem.title = format!("Each of {} agents {}", same.len(), first.kind.title());
        problem.reason = format!("This affects {hostnames}. On {}: {}", view.info.hostname, problem.reason);
        problem.subjects = same.iter().take(SUBJECTS_MAX).map(subject).collect();
    }
    problem
}
