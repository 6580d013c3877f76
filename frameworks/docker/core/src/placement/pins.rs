//! Finds the agent to which networks, volumes and other containers tie a new container.

use super::projects::PROJECT_LABEL;
use crate::{Container, Network, Placement, Pool, Refusal, names::BUILT_IN_NETWORKS};
use docker_front_api::copies;
use proto_types::AgentId;
use std::{fmt, sync::Arc};

#[derive(Debug, Default)]
pub(super) struct Pins {
    /// The only possible agent, and the object that ties the container to it.
    pub(super) agent: Option<(AgentId, Pin)>,
    /// The agent of its Compose project, or else of one of its read-only copies.
    pub(super) preferred: Option<AgentId>,
    pub(super) networks: Vec<(String, Arc<Network>)>,
    pub(super) beside: Vec<(String, Arc<Container>)>,
}

/// An object that ties a new container to an agent, with its name.
#[derive(Debug)]
pub(super) enum Pin {
    Network(String),
    Volume(String),
    Container(String),
    Project(String),
}

impl Pin {
    fn is_copy(&self) -> bool {
        matches!(self, Self::Volume(name) if copies::kind_of(name).is_some())
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network(name) => write!(f, "network {name}"),
            Self::Volume(name) => write!(f, "volume {name}"),
            Self::Container(name) => write!(f, "container {name}"),
            Self::Project(name) => write!(f, "project {name}"),
        }
    }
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
        let invalid = |refusal| match refusal {
            Refusal::NotFound(message) => Refusal::Invalid(message),
            other => other,
        };
        let networks = placement.networks.iter();
        for reference in networks.filter(|name| !name.is_empty() && !BUILT_IN_NETWORKS.contains(&name.as_str())) {
            let network = self.view.network(owner, reference).map_err(invalid)?;
            self.pin(&mut pins, network.agent.as_ref(), Pin::Network(network.name.clone()))?;
            pins.networks.push((reference.clone(), Arc::clone(network)));
        }
        let mut of_copy = None;
        for name in &placement.volumes {
            let volume = self.own_volume(owner, name)?;
            self.view.check_volume_is_located(name)?;
            match volume {
                // It holds no data of containers, so the client can send it to another agent.
                Some(volume) if volume.is_read_only_copy() => of_copy = of_copy.or_else(|| volume.agent.clone()),
                Some(volume) => self.pin(&mut pins, volume.agent.as_ref(), Pin::Volume(name.clone()))?,
                None => {}
            }
        }
        for reference in &placement.beside {
            let container = self.view.container(owner, reference).map_err(invalid)?;
            self.pin(&mut pins, Some(&container.agent), Pin::Container(container.name.clone()))?;
            pins.beside.push((reference.clone(), Arc::clone(container)));
        }
        if pins.agent.is_none() && pins.overlay().is_none() {
            pins.preferred = self.project_agent(placement);
            // A container without a network of the project may go elsewhere, and so may one whose owner has chosen.
            if !pins.networks.is_empty() && placement.conditions.to_string().is_empty() {
                pins.agent = pins
                    .preferred
                    .clone()
                    .map(|agent| (agent, Pin::Project(placement.labels[PROJECT_LABEL].to_owned())));
            }
        }
        pins.preferred = pins.preferred.or(of_copy);
        if let Some((agent, what)) = &pins.agent {
            let there = self.view.hostname(agent);
            if self.view.gone.contains(agent) {
                let remedy = match what {
                    Pin::Volume(name) => format!("; `docker volume rm {name}` lets it start empty"),
                    _ => String::new(),
                };
                return Err(Refusal::Conflict(format!("{what} is lost with agent {there}{remedy}")));
            }
            self.view.ready(agent).map_err(|why| Refusal::Unavailable(format!("{what} is on {there}, but {why}")))?;
        }
        Ok(pins)
    }

    fn pin(&self, pins: &mut Pins, agent: Option<&AgentId>, what: Pin) -> Result<(), Refusal> {
        match (&pins.agent, agent) {
            (Some((first, other)), Some(agent)) if first != agent => {
                let there = self.view.hostname(first);
                let here = self.view.hostname(agent);
                let remedy = match (other, &what) {
                    (Pin::Container(_), Pin::Container(name)) => {
                        format!("; create {name} with -e constraint:node=={there}")
                    }
                    _ if other.is_copy() || what.is_copy() => {
                        "; the copy of a mounted folder stays on its agent, so mount another folder".to_owned()
                    }
                    _ => String::new(),
                };
                return Err(Refusal::Conflict(format!("{other} is on {there}, {what} is on {here}{remedy}")));
            }
            (None, Some(agent)) => pins.agent = Some((agent.clone(), what)),
            _ => {}
        }
        Ok(())
    }
}
