//! The invariants of the Docker front.

use super::{Checker, invariants::Invariant};
use crate::{agents::executors::containers::Container, faults::FaultKind, world::World};
use docker_front_core::Key;
use std::collections::BTreeMap;

/// What a container's owner has asked for last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wish {
    Running,
    Stopped,
}

#[derive(Debug, Default)]
pub struct ContainerHistory {
    pub created: u64,
    /// How often the front has started a container by itself.
    pub resumed: u64,
    /// By key.
    wishes: BTreeMap<String, Wish>,
}

impl Checker {
    /// None: the container is removed, or its owner's wish may have come too late.
    pub(crate) fn container_wanted(&mut self, key: &str, wish: Option<Wish>) {
        match wish {
            Some(wish) => self.containers.wishes.insert(key.to_owned(), wish),
            None => self.containers.wishes.remove(key),
        };
    }

    pub(crate) fn front_starts_container(&mut self, key: &str) {
        self.containers.resumed += 1;
        if self.containers.wishes.get(key) == Some(&Wish::Stopped) {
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
