//! Decides whether the records are complete after a restore.
//!
//! An engine may have containers and volumes that the backup lacks. So until every engine has reported, the front never
//! says that one of them does not exist. New containers may still take any name that looks free, because one dead agent
//! must not stop all users.

use crate::{Node, NodeState, Pool, Refusal, View, Volume, store::Object, view::has_engine_attribute};
use docker_front_api::copies;
use durable_core::RESTORED_KEY;
use imbl::OrdSet;
use proto_types::{
    AgentId, AgentInfo,
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
};
use std::sync::Arc;

/// The longest wait after a restore: 7 days.
const WAIT_MAX_MS: u64 = 7 * 86_400_000;

/// What the front waits for after a restore. Only [`Pool::update_wait`] changes it during a term.
#[derive(Debug, Clone, Default)]
pub(crate) struct Restore(Option<(Wall, Awaited)>);

#[derive(Debug, Clone)]
enum Awaited {
    /// The master's list of agents. Until it arrives, every agent that is not in this set counts as unreported.
    Agents { settled: OrdSet<AgentId> },
    /// The reports of these agents' engines.
    Engines { unreported: OrdSet<AgentId> },
}

/// A fact that may end the wait, or a part of it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum News<'a> {
    /// The pool now has a node for each agent with an engine that the master knows.
    AgentsListed,
    /// The agent's engine has listed its containers, or never will.
    Settled(&'a AgentId),
    /// An operator has run `proffer backup release` while these agents were in service.
    Released(&'a [AgentId]),
    Tick,
}

impl News<'_> {
    /// Whether this fact ends the wait for the agent.
    fn settles(self, agent: &AgentId) -> bool {
        match self {
            Self::Settled(settled) => settled == agent,
            Self::Released(released) => released.contains(agent),
            Self::AgentsListed | Self::Tick => false,
        }
    }
}

impl Restore {
    /// When the wait began, if the front still waits for this agent's engine.
    pub(crate) fn awaited_since(&self, agent: &AgentId) -> Option<Wall> {
        let (since, awaited) = self.0.as_ref()?;
        let is_awaited = match awaited {
            Awaited::Agents { settled } => !settled.contains(agent),
            Awaited::Engines { unreported } => unreported.contains(agent),
        };
        is_awaited.then_some(*since)
    }

    pub(crate) fn awaits(&self, agent: &AgentId) -> bool {
        self.awaited_since(agent).is_some()
    }
}

impl View {
    /// Whether the core waits for [`crate::Input::KnownAgents`].
    #[must_use]
    pub const fn awaits_agents(&self) -> bool {
        matches!(self.restore.0, Some((_, Awaited::Agents { .. })))
    }

    /// Why engines may have objects without a record.
    fn why_incomplete(&self) -> Option<String> {
        Some(match &self.restore.0.as_ref()?.1 {
            Awaited::Agents { .. } => {
                "the master has not listed its agents since a backup was restored; try again".to_owned()
            }
            Awaited::Engines { unreported } => format!(
                "agent {} has not reported since a backup was restored; try again when it is back, or ask an \
                 operator to follow `proffer status`",
                self.hostname(unreported.get_min()?)
            ),
        })
    }

    /// Whether the front waits for the engine of one of these agents.
    #[must_use]
    pub fn awaits_any(&self, agents: &[AgentId]) -> bool {
        agents.iter().any(|agent| self.restore.awaits(agent))
    }

    /// Describes the whole wait, for the answer to `proffer backup release`.
    #[must_use]
    pub fn restore_problem(&self) -> Option<Problem> {
        match &self.restore.0.as_ref()?.1 {
            Awaited::Agents { .. } => self.problem_of_lacking("the master's list of agents"),
            Awaited::Engines { unreported } => self.restore_problem_of(unreported),
        }
    }

    /// Describes the wait for these agents, if the front waits for any of them.
    pub fn restore_problem_of<'a>(&self, agents: impl IntoIterator<Item = &'a AgentId>) -> Option<Problem> {
        let awaited = agents.into_iter().filter(|agent| self.nodes.contains_key(*agent) && self.restore.awaits(agent));
        let names: Vec<_> = awaited.map(|agent| self.hostname(agent)).collect();
        if names.is_empty() {
            return None;
        }
        self.problem_of_lacking(&format!("a report from {}", names.join(", ")))
    }

    fn problem_of_lacking(&self, missing: &str) -> Option<Problem> {
        let (since, _) = self.restore.0.as_ref()?;
        Some(Problem {
            kind: ProblemKind::Restored,
            severity: Severity::Warning,
            since: *since,
            subjects: Vec::new(),
            title: "the Docker front was restored from a backup".to_owned(),
            reason: format!("The Docker front lacks {missing}, so it may not know all containers and volumes."),
            remedy: "proffer backup release".to_owned(),
        })
    }

    /// The refusal for a `container`, `network` or `volume` without a record, if that object may exist all the same.
    #[must_use]
    pub fn cannot_tell(&self, kind: &str, reference: &str) -> Option<Refusal> {
        let why = self.why_incomplete()?;
        Some(Refusal::Unavailable(format!("cannot tell whether {kind} {reference} exists, because {why}")))
    }

    /// Refuses a volume whose data may be on an agent that has not reported. It would start empty on another agent, and
    /// would return after its removal. The copy of a bind mount passes, because its client sends the files again.
    pub fn check_volume_is_located(&self, name: &str) -> Result<(), Refusal> {
        let is_located = |volume: &Arc<Volume>| volume.is_shared || volume.agent.is_some() && !volume.is_missing;
        if self.volumes.get(name).is_some_and(is_located) || copies::kind_of(name).is_some() {
            return Ok(());
        }
        let Some(why) = self.why_incomplete() else { return Ok(()) };
        Err(Refusal::Unavailable(format!(
            "cannot tell where volume {name} is, because {why}, or start with an empty volume: \
             `docker volume create AGENT/{name}`"
        )))
    }
}

impl Pool {
    /// Begins the wait. Its time counts from now, because the front may start long after the restore.
    pub(crate) fn mark_restored(&mut self) {
        for container in self.view.containers.clone().values().filter(|container| container.has_restart_policy) {
            self.change(&container.key, |container| container.is_restored = true);
        }
        self.view.restore = Restore(Some((self.now.wall, Awaited::Agents { settled: OrdSet::new() })));
    }

    /// Continues an earlier leader's wait for these agents. Earlier releases did not store when it began.
    pub(crate) fn recover_wait(&mut self, agents: Vec<(AgentId, Option<Wall>)>) {
        let Some(since) = agents.iter().map(|(_, since)| since.unwrap_or(self.now.wall)).min() else { return };
        for (agent, _) in agents.iter().filter(|(_, since)| since.is_none()) {
            self.unsaved.later(Object::Node(agent.clone()));
        }
        let unreported = agents.into_iter().map(|(agent, _)| agent).collect();
        self.view.restore = Restore(Some((since, Awaited::Engines { unreported })));
    }

    /// The backup lacks the agents that have joined the pool since. The front cannot tell which of them it has used.
    pub(crate) fn on_known_agents(&mut self, agents: Vec<(AgentId, AgentInfo)>) {
        if !self.view.awaits_agents() {
            return;
        }
        for (agent, info) in agents {
            if has_engine_attribute(&info) {
                self.add_node(&agent);
            }
            self.describe_node(&agent, &Arc::new(info));
        }
        self.update_wait(News::AgentsListed);
    }

    /// Decides what the front still waits for, and stores the changes.
    pub(crate) fn update_wait(&mut self, news: News<'_>) {
        let before = self.view.restore.clone();
        let Some((since, _)) = before.0 else { return };
        let is_over = self.now.wall.0 >= since.0.saturating_add(WAIT_MAX_MS);
        let remains = |node: &Node| {
            let is_settled = news.settles(&node.id) || has_no_engine(node);
            before.awaits(&node.id) && !is_settled && !is_over
        };
        let agents = |is_remaining: bool| -> OrdSet<AgentId> {
            self.view.nodes.values().filter(|node| remains(node) == is_remaining).map(|node| node.id.clone()).collect()
        };
        let awaited_list = self.view.awaits_agents();
        let awaited = if awaited_list && !is_over && !matches!(news, News::AgentsListed) {
            Some(Awaited::Agents { settled: agents(false) })
        } else {
            let unreported = agents(true);
            (!unreported.is_empty()).then_some(Awaited::Engines { unreported })
        };
        self.view.restore = Restore(awaited.map(|awaited| (since, awaited)));

        // The stored nodes replace the restore's mark.
        let replaces_mark = awaited_list && !self.view.awaits_agents();
        if replaces_mark {
            self.outbox.remove(&RESTORED_KEY);
        }
        for agent in self.view.nodes.keys() {
            if replaces_mark || before.awaits(agent) != self.view.restore.awaits(agent) {
                self.unsaved.now(Object::Node(agent.clone()));
            }
        }
    }
}

/// The pool also has agents on which it has only looked for an engine. They never list containers.
fn has_no_engine(node: &Node) -> bool {
    let is_described = !node.info.hostname.is_empty();
    is_described && !node.should_have_engine() && matches!(node.state, NodeState::EngineDown(_))
}
