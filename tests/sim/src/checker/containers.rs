//! The invariants of the Docker front.

use super::{Checker, invariants::Invariant};
use crate::{agents::executors::containers::Container, faults::FaultKind, world::World};
use docker_front_core::{Key, Refusal, View};
use proto_types::AgentId;
use std::collections::{BTreeMap, BTreeSet};

/// The owner of all containers.
pub(crate) const OWNER: &str = "ann";

/// What a container's owner has asked for last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wish {
    Running,
    Stopped,
    /// Only the front's store has this stop. The machine may take the container for interrupted.
    StoppedUntilRestore,
}

#[derive(Debug, Default)]
pub struct ContainerHistory {
    pub created: u64,
    /// How often the front has started a container by itself.
    pub resumed: u64,
    /// By key.
    wishes: BTreeMap<String, Wish>,
    /// The agents whose containers the front may take for missing: those that were gone, and those that neither it nor
    /// the master knew after a restore.
    pub(crate) unknown_agents: BTreeSet<AgentId>,
}

impl Checker {
    /// None: the container is removed, or its owner's wish may have come too late.
    pub(crate) fn container_wanted(&mut self, key: &str, wish: Option<Wish>) {
        match wish {
            Some(wish) => self.containers.wishes.insert(key.to_owned(), wish),
            None => self.containers.wishes.remove(key),
        };
    }

    pub(crate) fn front_is_restored(&mut self) {
        self.containers.wishes.retain(|_, wish| *wish != Wish::StoppedUntilRestore);
    }

    pub(crate) fn front_starts_container(&mut self, key: &str) {
        self.containers.resumed += 1;
        if matches!(self.containers.wishes.get(key), Some(Wish::Stopped | Wish::StoppedUntilRestore)) {
            self.violate(Invariant::AStoppedContainerStaysStopped, format!("{key} is started"));
        }
    }
}

/// The containers that the engines have for the present ids of their agents, by key.
fn existing(world: &World) -> BTreeMap<&str, &Container> {
    let mut all = BTreeMap::new();
    for agent in world.agents.iter().filter(|agent| !agent.lost) {
        let own = agent.machine.engine.containers.iter().filter(|(_, container)| container.agent() == agent.id);
        all.extend(own.map(|(key, container)| (key.as_str(), container)));
    }
    all
}

impl World {
    /// Compares the names that the front shows with each other, and with those at the engines.
    pub(crate) fn check_container_names(&mut self) {
        let Some((_, view)) = self.docker_front() else { return };
        let mut names = BTreeSet::new();
        let twin = view.containers.values().find(|found| !names.insert(&found.name)).map(|found| found.name.clone());
        let missing = existing(self).into_iter().find(|(key, found)| self.is_wrongly_missing(view, key, found));
        let missing = missing.map(|(key, found)| format!("{key} has the name {}", found.reported.name));
        if let Some(name) = twin {
            self.checker.violate(Invariant::ContainerNamesAreUnique, format!("two containers are named {name}"));
        }
        if let Some(detail) = missing {
            self.checker.violate(Invariant::NoExistingContainerIsMissing, detail);
        }
    }

    fn is_wrongly_missing(&self, view: &View, key: &str, container: &Container) -> bool {
        let Some(agent) = container.agent() else { return false };
        if self.checker.containers.unknown_agents.contains(&agent) || view.gone.contains(&agent) {
            return false;
        }
        let is_explained = view.containers.get(&Key(key.to_owned())).is_some_and(|record| {
            let is_being_created = record.id.is_empty() && view.ready(&agent).is_ok();
            is_being_created || record.name != container.reported.name
        });
        !is_explained && matches!(view.container(OWNER, &container.reported.name), Err(Refusal::NotFound(_)))
    }
}

/// The engines have each name once.
pub(super) fn container_names_are_unique(world: &World) -> Option<String> {
    let mut names = BTreeSet::new();
    let twin = existing(world).into_values().find(|found| !names.insert(found.reported.name.clone()))?;
    Some(format!("the engines have two containers named {}", twin.reported.name))
}

/// The front lists exactly the containers of the engines, and exactly those that run have a claim.
pub(super) fn the_front_knows_every_container(world: &World) -> Option<String> {
    let existing = existing(world);
    let Some((_, view)) = world.docker_front() else {
        return (!existing.is_empty()).then(|| "the Docker front has no leader".to_owned());
    };
    for (key, container) in &existing {
        let state = container.reported.state;
        let listed = view.containers.get(&Key((*key).to_owned())).map(|found| (found.state, found.claim.is_some()));
        if listed != Some((state, state.runs())) {
            return Some(format!("{key} is {state:?}, and its listed state and claim are {listed:?}"));
        }
    }
    let is_present = |id| world.agents.iter().any(|agent| !agent.lost && agent.id.as_ref() == Some(id));
    let mut listed = view.containers.values().filter(|found| is_present(&found.agent));
    let missing = listed.find(|found| !existing.contains_key(found.key.0.as_str()))?;
    Some(format!("{} is listed, and does not exist", missing.key))
}

/// Other frameworks may take a container's room, and other faults shut its executor down.
pub(super) fn every_restart_policy_is_obeyed(world: &World) -> Option<String> {
    let harmless = [FaultKind::Restore, FaultKind::RegistryRestore, FaultKind::Agent, FaultKind::Reboot];
    if !world.settings.is_gentle_but_for(&harmless) || world.frameworks.len() > 1 {
        return None;
    }
    let is_wanted = |key: &str| world.checker.containers.wishes.get(key) == Some(&Wish::Running);
    let (key, _) = existing(world)
        .into_iter()
        .find(|(key, found)| found.has_restart_policy && is_wanted(key) && !found.reported.state.runs())?;
    Some(format!("{key} has a restart policy, and stays stopped"))
}
