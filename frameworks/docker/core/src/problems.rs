//! What needs an operator's attention.

use crate::{Node, NodeState, View};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::count,
};

/// Restarts of executors and engines are over sooner.
const REPORT_AFTER_MS: u64 = 10_000;

impl View {
    #[must_use]
    pub fn problems(&self, now: Wall) -> Vec<Problem> {
        let has_lasted = |since: Wall| now.0 >= since.0.saturating_add(REPORT_AFTER_MS);
        let nodes = self.nodes.values().filter(|node| has_lasted(node.since));
        let unclaimed = self.unclaimed.iter().filter(|(_, since)| has_lasted(**since));
        let unclaimed: Vec<_> =
            unclaimed.filter_map(|(key, since)| Some((*since, self.containers.get(key)?))).collect();
        let unclaimed = unclaimed.iter().min_by_key(|(since, _)| *since).map(|(since, first)| Problem {
            kind: ProblemKind::ContainerWaiting,
            severity: Severity::Warning,
            since: *since,
            subjects: vec![Subject::agent(&first.agent, self.hostname(&first.agent))],
            title: format!("a container on {} runs without a claim", self.hostname(&first.agent)),
            reason: format!(
                "The pool has {} for which no resources are free. They are stopped unless there is room soon.",
                count(unclaimed.len() as u64, "running container")
            ),
            remedy: "proffer top".to_owned(),
        });
        let refused = self.last_refusal.as_ref().map(|(at, why)| Problem {
            kind: ProblemKind::ContainerWaiting,
            severity: Severity::Warning,
            since: *at,
            subjects: self.framework.iter().map(|id| Subject::new(SubjectKind::Framework, id)).collect(),
            title: "a container found no room".to_owned(),
            reason: format!("A container was refused: {why}."),
            remedy: "proffer top".to_owned(),
        });
        nodes.filter_map(|node| self.problem_of(node)).chain(unclaimed).chain(refused).collect()
    }

    fn problem_of(&self, node: &Node) -> Option<Problem> {
        let why = node.why_unavailable()?;
        let name = &node.hostname;
        let own = self.containers.values().filter(|found| found.agent == node.id).take(node.containers);
        let running = own.filter(|found| found.state.runs()).count();
        let is_unreported = self.restore.awaits(&node.id);
        let title = match &node.state {
            NodeState::LeftOut(_) => format!("the Docker engine of {name} is left out"),
            NodeState::EngineDown(_) if self.expects_engine(node) => {
                format!("the Docker engine of {name} does not answer")
            }
            NodeState::Away(_) if self.gone.contains(&node.id) => return None,
            // An agent that has left without running containers is the master's concern.
            NodeState::Away(why) if running > 0 || is_unreported || (!why.is_empty() && node.should_have_engine()) => {
                format!("the Docker engine of {name} cannot be reached")
            }
            _ => return None,
        };
        let mut reason = format!("Requests fail because {why}. It had {}.", count(running as u64, "running container"));
        if is_unreported {
            reason.push_str(
                " It may have containers and volumes that the restored backup lacks. So lists may be incomplete, and \
                 new volumes and unknown names are refused until its engine reports. If the agent is drained, \
                 `proffer agent reactivate` lets it report. If the machine is dead, `proffer agent gone` ends the \
                 wait. If the agent works without its engine, `proffer backup release` does. After these two \
                 commands, a volume that only this agent has may start empty on another one.",
            );
        }
        Some(Problem {
            kind: ProblemKind::DockerEngine,
            severity: if running > 0 { Severity::Critical } else { Severity::Warning },
            since: node.since,
            subjects: vec![Subject::agent(&node.id, name)],
            title,
            reason,
            remedy: "proffer agents".to_owned(),
        })
    }
}
