//! Decides whether the records are complete after a restore.
//!
//! An engine may have containers and volumes that the backup lacks. So until every engine has reported, the front never
//! says that one of them does not exist. New containers may still take any name that looks free, because one dead agent
//! must not stop all users.

use crate::{Node, NodeState, Pool, Refusal, View, store::Object, view::has_engine_attribute};
use docker_front_api::copies;
use durable_core::RESTORED_KEY;
use proto_types::{AgentId, AgentInfo};
use std::sync::Arc;

impl View {
    /// Whether the core waits for [`crate::Input::KnownAgents`].
    #[must_use]
    pub const fn awaits_agents(&self) -> bool {
        self.awaits_agents
    }

    /// Why engines may have objects without a record.
    fn why_incomplete(&self) -> Option<String> {
        if self.awaits_agents {
            return Some("the master has not listed its agents since a backup was restored; try again".to_owned());
        }
        let name = self.hostname(self.unreported.get_min()?);
        Some(format!(
            "agent {name} has not reported since a backup was restored; try again when it is back or marked as gone"
        ))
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
        let is_located = self.volumes.get(name).is_some_and(|volume| volume.is_shared || volume.agent.is_some());
        if is_located || copies::kind_of(name).is_some() {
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
    /// Ids are random, and the machines report their containers and volumes. So a restore needs no operator.
    pub(crate) fn mark_restored(&mut self) {
        for container in self.view.containers.clone().values().filter(|container| container.has_restart_policy) {
            self.change(&container.key, |container| container.is_restored = true);
        }
        self.view.unreported = self.view.nodes.keys().cloned().collect();
        self.view.awaits_agents = true;
    }

    /// The backup lacks the agents that have joined the pool since. The stored nodes now replace the restore's mark.
    pub(crate) fn on_known_agents(&mut self, agents: Vec<(AgentId, AgentInfo)>) {
        if !self.view.awaits_agents {
            return;
        }
        for (agent, info) in agents {
            if has_engine_attribute(&info) {
                self.add_node(&agent);
            }
            self.describe_node(&agent, &Arc::new(info));
        }
        for agent in &self.view.unreported {
            self.unsaved.later(Object::Node(agent.clone()));
        }
        self.view.awaits_agents = false;
        self.unsaved.is_due = true;
        self.outbox.remove(&RESTORED_KEY);
    }

    /// The agent's engine has listed its containers, or never will.
    pub(crate) fn stop_awaiting_report(&mut self, agent: &AgentId) {
        if self.view.unreported.remove(agent).is_some() {
            self.unsaved.now(Object::Node(agent.clone()));
        }
    }

    /// The pool also has agents on which it has only looked for an engine. They never list containers.
    pub(crate) fn check_unreported(&mut self) {
        let has_no_engine = |node: &Arc<Node>| {
            let is_described = !node.info.hostname.is_empty();
            is_described && !node.should_have_engine() && matches!(node.state, NodeState::EngineDown(_))
        };
        for agent in self.view.unreported.clone() {
            if self.view.nodes.get(&agent).is_some_and(has_no_engine) {
                self.stop_awaiting_report(&agent);
            }
        }
    }
}
