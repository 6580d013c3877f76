//! Problems that agents report about their own machines.

use super::{SUBJECTS_MAX, entries, names, on_machine};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
};
use std::collections::{BTreeMap, BTreeSet};

/// Something that an agent cannot do because of how its machine is set up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetupProblem {
    /// The agent, with its hostname as the name.
    pub agent: Subject,
    /// The words that follow the agent's name in the problem's title, such as `has no cpu limits`.
    pub state: String,
    pub reason: String,
    /// A command that the operator can run on the agent's machine. This is an empty string if no command helps.
    pub command: String,
    /// The apps on the agent that may fail because of this problem.
    pub apps: Vec<String>,
}

pub(super) fn problems(setups: &[SetupProblem], now: Wall) -> Vec<Problem> {
    let mut by_state: BTreeMap<&str, Vec<&SetupProblem>> = BTreeMap::new();
    for setup in setups {
        by_state.entry(&setup.state).or_default().push(setup);
    }
    by_state.values().flat_map(|affected| entries(affected)).map(|affected| problem(affected, now)).collect()
}

fn problem(affected: &[&SetupProblem], since: Wall) -> Problem {
    let SetupProblem { agent, state, reason, command, .. } = affected[0];
    let (title, reason) = if affected.len() == 1 {
        (format!("Agent {} {state}", agent.name), reason.clone())
    } else {
        let hostnames = names(affected.iter().map(|setup| setup.agent.name.as_str()));
        (format!("Each of {} agents {state}", affected.len()), format!("This affects {hostnames}. {reason}"))
    };
    let apps: BTreeSet<&str> = affected.iter().flat_map(|setup| &setup.apps).map(String::as_str).collect();
    let reason =
        if apps.is_empty() { reason } else { format!("{reason} The apps there are {}.", names(apps.into_iter())) };
    Problem {
        kind: ProblemKind::AgentSetup,
        severity: Severity::Warning,
        since,
        subjects: affected.iter().take(SUBJECTS_MAX).map(|setup| setup.agent.clone()).collect(),
        title,
        reason,
        remedy: if command.is_empty() { "proffer agents".to_owned() } else { on_machine(&agent.name, command) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_agents_with_the_same_problem_share_an_entry() {
        let setup = |(host, state): (&str, &str)| SetupProblem {
            agent: Subject::agent(&host.parse().unwrap(), host),
            state: format!("has no {state} limits"),
            reason: "Delegate it.".to_owned(),
            command: "cat /proc/cgroups".to_owned(),
            apps: Vec::new(),
        };
        let setups = [("a", "cpu"), ("b", "cpu"), ("c", "cpu"), ("d", "cpu"), ("e", "memory")].map(setup);
        let found = problems(&setups, Wall(1));
        let titles: Vec<_> = found.iter().map(|problem| problem.title.as_str()).collect();
        assert_eq!(titles, ["Each of 4 agents has no cpu limits", "Agent e has no memory limits"]);
        assert_eq!(found[0].reason, "This affects a, b, c, d. Delegate it.");
        assert_eq!(found[1].remedy, "ssh -- e cat /proc/cgroups");
    }

    #[test]
    fn an_entry_names_each_app_of_its_agents_once() {
        let setup = |(host, app): (&str, &str)| SetupProblem {
            agent: Subject::agent(&host.parse().unwrap(), host),
            state: "has no resolver".to_owned(),
            reason: "Free the port.".to_owned(),
            command: String::new(),
            apps: vec![app.to_owned()],
        };
        let setups = [("a", "/web"), ("b", "/db"), ("c", "/web"), ("d", "/web")].map(setup);
        let reason = |setups: &[SetupProblem]| problems(setups, Wall(1)).remove(0).reason;
        assert_eq!(reason(&setups[..1]), "Free the port. The apps there are /web.");
        assert_eq!(reason(&setups), "This affects a, b, c, d. Free the port. The apps there are /db, /web.");
    }
}
