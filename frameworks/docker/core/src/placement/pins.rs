//! Finds the agent to which networks, volumes and other containers tie a new container.

use super::projects::PROJECT_LABEL;
use crate::{Container, Network, Placement, Pool, Refusal, names::BUILT_IN_NETWORKS};
use docker_front_api::copies;
use proto_types::AgentId;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct Pins {
    /// The only possible agent, and what is there, such as `volume data`.
    pub(super) agent: Option<(AgentId, String)>,
    /// The agent of its Compose project, or else of one of its read-only copies.
    pub(super) preferred: Option<AgentId>,
    pub(super) networks: Vec<(String, Arc<Network>)>,
    pub(super) beside: Vec<(String, Arc<Container>)>,
}

impl Pins {
    pub(super) fn overlay(&self) -> Option<&Network> {
        self.networks.iter().map(|(_, network)| network.as_ref()).find(|network| network.is_overlay)
    }
}

impl Pool {
    pub(super) fn pins(&self, placement: &Placement) -> Result<Pins, Refusal> {
        let owner = &placement.owner;
        let mut pins = Pins::default();
        let invalid = |refusal: Refusal| Refusal::Invalid(refusal.to_string());
        let networks = placement.networks.iter();
        for reference in networks.filter(|name| !name.is_empty() && !BUILT_IN_NETWORKS.contains(&name.as_str())) {
            let network = self.view.network(owner, reference).map_err(invalid)?;
            self.pin(&mut pins, network.agent.as_ref(), format!("network {}", network.name))?;
            pins.networks.push((reference.clone(), Arc::clone(network)));
        }
        let mut of_copy = None;
        for name in &placement.volumes {
            match self.own_volume(owner, name)? {
                // It holds no data of containers, so the client can send it to another agent.
                Some(volume) if volume.is_read_only_copy() => of_copy = of_copy.or_else(|| volume.agent.clone()),
                Some(volume) => self.pin(&mut pins, volume.agent.as_ref(), format!("volume {name}"))?,
                None => {}
            }
        }
        for reference in &placement.beside {
            let container = self.view.container(owner, reference).map_err(invalid)?;
            self.pin(&mut pins, Some(&container.agent), format!("container {}", container.name))?;
            pins.beside.push((reference.clone(), Arc::clone(container)));
        }
        if pins.agent.is_none() && pins.overlay().is_none() {
            pins.preferred = self.project_agent(placement);
            // A container without a network of the project may go elsewhere, and so may one whose owner has chosen.
            if !pins.networks.is_empty() && placement.conditions.to_string().is_empty() {
                pins.agent =
                    pins.preferred.clone().map(|agent| (agent, format!("project {}", placement.labels[PROJECT_LABEL])));
            }
        }
        pins.preferred = pins.preferred.or(of_copy);
        if let Some((agent, what)) = &pins.agent {
            let there = self.view.hostname(agent);
            if self.view.gone.contains(agent) {
                let remedy =
                    what.strip_prefix("volume ").map(|name| format!("; `docker volume rm {name}` lets it start empty"));
                let remedy = remedy.unwrap_or_default();
                return Err(Refusal::Conflict(format!("{what} is lost with agent {there}{remedy}")));
            }
            self.view.ready(agent).map_err(|why| Refusal::Unavailable(format!("{what} is on {there}, but {why}")))?;
        }
        Ok(pins)
    }

    fn pin(&self, pins: &mut Pins, agent: Option<&AgentId>, what: String) -> Result<(), Refusal> {
        match (&pins.agent, agent) {
            (Some((first, other)), Some(agent)) if first != agent => {
                let there = self.view.hostname(first);
                let here = self.view.hostname(agent);
                let remedy = what.strip_prefix("container ").filter(|_| other.starts_with("container "));
                let remedy = remedy.map(|name| format!("; create {name} with -e constraint:node=={there}"));
                let is_copy = |pinned: &str| pinned.strip_prefix("volume ").and_then(copies::kind_of).is_some();
                let of_copy = "; the copy of a mounted folder stays on its agent, so mount another folder";
                let remedy = remedy.or_else(|| (is_copy(other) || is_copy(&what)).then(|| of_copy.to_owned()));
                let remedy = remedy.unwrap_or_default();
                return Err(Refusal::Conflict(format!("{other} is on {there}, {what} is on {here}{remedy}")));
            }
            (None, Some(agent)) => pins.agent = Some((agent.clone(), what)),
            _ => {}
        }
        Ok(())
    }
}
