//! Compares what an engine holds with the records. A restore loses the records of newer volumes, and a machine that
//! returns under a new agent id still has the containers and volumes of its former one.

use crate::{Action, Pool, Volume, store::Object, view::keys_under};
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeSet, sync::Arc};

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
        if self.view.restore.awaits(agent) {
            self.note_unlisted_volumes(agent, &inventory);
        }
        let hostname = self.view.hostname(agent).to_ascii_lowercase();
        inventory.volumes.retain(|found| !self.discarded_volumes.contains(&(hostname.clone(), found.name.clone())));
        inventory.volumes.retain(|found| !self.adopt_volume(agent, found));
        // The master is only asked about agents that the pool knows.
        for (_, former) in &inventory.foreign_containers {
            self.add_node(former);
        }
        self.foreign_objects.insert(agent.clone(), inventory);
        self.replace_missing_volumes();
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

    /// Returns false if the record with the volume's name has another owner or agent.
    fn adopt_volume(&mut self, agent: &AgentId, found: &FoundVolume) -> bool {
        let volume = match self.view.volumes.get(&found.name).cloned() {
            Some(volume) if volume.owner != found.owner => return false,
            Some(volume) => self.pin_volume(volume, agent),
            None => self.record_found_volume(agent, found.clone()),
        };
        volume.agent.as_ref().is_none_or(|pinned| pinned == agent)
    }

    fn record_found_volume(&mut self, agent: &AgentId, found: FoundVolume) -> Arc<Volume> {
        let FoundVolume { name, owner, is_shared, body } = found;
        self.put_volume(Volume {
            name,
            owner,
            created_ms: self.now.wall.0,
            is_shared,
            body,
            agent: (!is_shared).then(|| agent.clone()),
            earlier_agents: BTreeSet::new(),
            is_missing: false,
        })
    }

    /// Compares the backup's records with an agent's first inventory. A read-only copy holds no data.
    fn note_unlisted_volumes(&mut self, agent: &AgentId, inventory: &Inventory) {
        let listed: BTreeSet<_> = inventory.volumes.iter().map(|found| (&found.owner, &found.name)).collect();
        let pinned = self.view.volumes.values().filter(|volume| volume.agent.as_ref() == Some(agent));
        let unlisted =
            pinned.filter(|volume| !volume.is_read_only_copy() && !listed.contains(&(&volume.owner, &volume.name)));
        self.unlisted_volumes.insert(agent.clone(), unlisted.map(|volume| volume.name.clone()).collect());
    }

    /// Runs when the agent has listed its containers. An inventory lacks the volumes that were made at the engine, so a
    /// volume is only missing if none of these containers uses it.
    pub(crate) fn mark_missing_volumes(&mut self, agent: &AgentId) {
        let Some(names) = self.unlisted_volumes.remove(agent) else { return };
        for name in names {
            let is_used = keys_under(&self.view.volume_users, &name).any(|key| {
                self.containers.is_reported(key)
                    && self.view.containers.get(key).is_some_and(|user| user.agent == *agent)
            });
            if let Some(volume) = self.view.volumes.get(&name).filter(|_| !is_used).cloned() {
                self.put_volume(Volume { is_missing: true, ..Volume::clone(&volume) });
            }
        }
        self.replace_missing_volumes();
    }

    /// Follows the volumes that were removed and created again since a backup. They would otherwise start empty.
    fn replace_missing_volumes(&mut self) {
        let view = &self.view;
        let is_missing =
            |found: &mut FoundVolume| view.volumes.get(&found.name).is_some_and(|volume| volume.is_missing);
        let mut successors = Vec::new();
        for (agent, inventory) in &mut self.foreign_objects {
            successors.extend(inventory.volumes.extract_if(.., is_missing).map(|found| (agent.clone(), found)));
        }
        for (agent, found) in successors {
            self.record_found_volume(&agent, found);
        }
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
