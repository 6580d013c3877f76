//! Turns the conditions of agents into problems.

use super::{SUBJECTS_MAX, entries, names};
use crate::effect::AgentView;
use proto_types::{AgentCondition, AgentId, ConditionKind, problem::Problem, subject::Subject, time::Wall};
use std::collections::BTreeMap;

/// One agent, and one kind of condition that the agent has.
struct Case<'a> {
    id: &'a AgentId,
    view: &'a AgentView,
    name_in_commands: String,
    /// The first of the agent's conditions that have this kind.
    condition: &'a AgentCondition,
}

impl Case<'_> {
    fn subject(&self) -> Subject {
        Subject::agent(self.id, &self.view.info.hostname)
    }
}

/// Returns one problem for each agent and kind of condition. If many agents have the same kind of condition, they share
/// one problem. Each problem has `now` as its start time. The detector later replaces that time with the time when it
/// first saw the problem.
pub(super) fn problems<'a>(
    agents: impl Iterator<Item = (&'a AgentId, &'a AgentView, String)>,
    now: Wall,
) -> Vec<Problem> {
    let mut by_kind: BTreeMap<ConditionKind, Vec<Case<'_>>> = BTreeMap::new();
    for (id, view, name_in_commands) in agents {
        for of_kind in view.conditions.chunk_by(|previous, next| previous.kind == next.kind) {
            let condition = &of_kind[0];
            let case = Case { id, view, name_in_commands: name_in_commands.clone(), condition };
            by_kind.entry(condition.kind).or_default().push(case);
        }
    }
    by_kind.values().flat_map(|cases| entries(cases)).map(|cases| problem(cases, now)).collect()
}

fn problem(cases: &[Case<'_>], now: Wall) -> Problem {
    let first = &cases[0];
    let kind = first.condition.kind;
    let has_tasks = cases.iter().any(|case| case.view.tasks > 0);
    let mut problem = first.condition.problem(first.subject(), &first.name_in_commands, now, has_tasks);
    let of_kind = first.view.conditions.iter().filter(|condition| condition.kind == kind);
    let others: Vec<&str> = of_kind.skip(1).map(|condition| &*condition.subject).collect();
    if !others.is_empty() {
        problem.reason = format!("{} The same holds for {}.", problem.reason, names(others.into_iter()));
    }
    if cases.len() > 1 {
        let hostnames = names(cases.iter().map(|case| case.view.info.hostname.as_str()));
        problem.title = format!("Each of {} agents {}", cases.len(), kind.title());
        problem.reason = format!("This affects {hostnames}. On {}: {}", first.view.info.hostname, problem.reason);
        problem.subjects = cases.iter().take(SUBJECTS_MAX).map(Case::subject).collect();
    }
    problem
}
