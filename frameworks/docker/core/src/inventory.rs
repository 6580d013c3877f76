//! Compares what an engine holds with the records. A restore loses the records of newer volumes, and a machine that
//! returns under a new agent id still has the containers and volumes of its former one.

use crate::{Action, Pool, Volume, store::Object};
use proto_types::AgentId;
use serde_json::Value;
use std::collections::BTreeSet;

/// What an engine holds of this pool.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    pub volumes: Vec<FoundVolume>,
    /// The id of each container that was created for another agent, and that agent.
    pub foreign_containers: Vec<(String, AgentId)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundVolume {
    pub name: String,
    pub owner: String,
    pub is_shared: bool,
    /// The request that would create it.
    pub body: Value,
}

impl Pool {
    pub(crate) fn on_inventory(&mut self, agent: &AgentId, mut inventory: Inventory) {
        let hostname = self.view.hostname(agent).to_ascii_lowercase();
        inventory.volumes.retain(|found| !self.discarded_volumes.contains(&(hostname.clone(), found.name.clone())));
        inventory.volumes.retain(|found| !self.adopt_volume(agent, found));
        // The master is only asked about agents that the pool knows.
        for (_, former) in &inventory.foreign_containers {
            self.add_node(former);
        }
        self.foreign_objects.insert(agent.clone(), inventory);
        for former in self.view.gone.clone() {
            self.remove_lost_containers(&former);
            self.move_lost_volumes(&former);
        }
    }

    /// A lost volume that its owner has removed must not return with its machine.
    pub(crate) fn set_discarded(&mut self, agent: &AgentId, name: &str, is_discarded: bool) {
        let place = (self.view.hostname(agent).to_ascii_lowercase(), name.to_owned());
        let has_changed = if is_discarded {
            self.discarded_volumes.insert(place.clone())
        } else {
            self.discarded_volumes.remove(&place)
        };
        if has_changed {
            self.unsaved.now(Object::Discarded(place));
        }
    }

    /// Returns false if the volume's record names another agent.
    fn adopt_volume(&mut self, agent: &AgentId, found: &FoundVolume) -> bool {
        let FoundVolume { name, owner, is_shared, body } = found.clone();
        let volume = match self.view.volumes.get(&name).cloned() {
            Some(volume) if volume.owner != owner => return true,
            Some(volume) => self.pin_volume(volume, agent),
            None => self.put_volume(Volume {
                name,
                owner,
                created_ms: self.now.wall.0,
                is_shared,
                body,
                agent: (!is_shared).then(|| agent.clone()),
                earlier_agents: BTreeSet::new(),
            }),
        };
        volume.agent.as_ref().is_none_or(|pinned| pinned == agent)
    }

    /// They would run unseen and without a claim, and keep their names and ports.
    pub(crate) fn remove_lost_containers(&mut self, former: &AgentId) {
        for (agent, inventory) in &mut self.foreign_objects {
            for (id, _) in inventory.foreign_containers.extract_if(.., |(_, of)| of == former) {
                self.outbox.push(Action::RemoveLostContainer(agent.clone(), id));
            }
        }
    }

    /// Only the same machine gets a volume. Another one may have outdated data under that name.
    pub(crate) fn move_lost_volumes(&mut self, former: &AgentId) {
        let view = &self.view;
        let successors = self.foreign_objects.iter().filter(|(agent, _)| {
            !view.gone.contains(*agent) && view.hostname(agent).eq_ignore_ascii_case(view.hostname(former))
        });
        let mut moved = Vec::new();
        for (agent, inventory) in successors {
            let recorded = |found: &FoundVolume| view.volume(&found.owner, &found.name).ok();
            let lost =
                inventory.volumes.iter().filter_map(recorded).filter(|volume| volume.agent.as_ref() == Some(former));
            moved.extend(lost.map(|volume| Volume { agent: Some(agent.clone()), ..Volume::clone(volume) }));
        }
        for volume in moved {
            self.put_volume(volume);
        }
    }
}
