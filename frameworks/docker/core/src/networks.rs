//! The records of networks and volumes. They exist only here until a container uses them.

use crate::{Container, Key, Network, Pool, Refusal, Volume, names, store::Object};
use docker_front_api::labels;
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeSet, sync::Arc};

/// The largest body that is stored with a network or volume.
const BODY_BYTES_MAX: usize = 64 << 10;

/// The most networks, and the most volumes, of a pool. They claim no resources, so nothing else limits them.
const RECORDS_MAX: usize = 50_000;

impl Pool {
    pub(crate) fn create_network(
        &mut self,
        owner: String,
        name: String,
        is_overlay: bool,
        body: Value,
    ) -> Result<Arc<Network>, Refusal> {
        names::check("network", &name)?;
        check_size("network", &body, self.view.networks.len())?;
        let holder = self.view.network_names.get(&name).and_then(|id| self.view.networks.get(id));
        // Compose takes a conflict to mean that it can use the network.
        if holder.is_some_and(|holder| holder.owner != owner) {
            return Err(Refusal::Invalid(format!(
                "the network name {name} is already in use by another user; choose another one, in Compose with --project-name"
            )));
        }
        if names::BUILT_IN_NETWORKS.contains(&name.as_str()) || holder.is_some() {
            return Err(Refusal::Conflict(format!("network with name {name} already exists")));
        }
        let id = self.ids.digits(64);
        let created_ms = self.now.wall.0;
        Ok(self.put_network(Network {
            id,
            name,
            owner,
            created_ms,
            is_overlay,
            body,
            agent: None,
            engine_id: None,
            created_on: None,
        }))
    }

    pub(crate) fn put_network(&mut self, network: Network) -> Arc<Network> {
        let network = Arc::new(network);
        self.unsaved.now(Object::Network(network.id.clone()));
        self.view.network_names.insert(network.name.clone(), network.id.clone());
        self.view.networks.insert(network.id.clone(), Arc::clone(&network));
        network
    }

    fn network(&self, id: &str) -> Result<Arc<Network>, Refusal> {
        self.view.networks.get(id).cloned().ok_or_else(|| Refusal::NotFound(format!("network {id} not found")))
    }

    pub(crate) fn network_created(
        &mut self,
        id: &str,
        engine_id: String,
        agent: proto_types::AgentId,
    ) -> Result<(), Refusal> {
        let network = self.network(id)?;
        if network.engine_id.as_ref() != Some(&engine_id) {
            self.put_network(Network {
                engine_id: Some(engine_id),
                created_on: Some(agent),
                ..Network::clone(&network)
            });
        }
        Ok(())
    }

    pub(crate) fn connect_network(&mut self, id: &str, key: &Key) -> Result<Arc<Network>, Refusal> {
        let network = self.network(id)?;
        let container = self.container(key)?;
        let node = self.view.ready(&container.agent)?;
        let name = &container.name;
        let here = &node.hostname;
        if let Some(agent) = network.agent.as_ref().filter(|agent| **agent != container.agent) {
            let network = &network.name;
            let there = self.view.hostname(agent);
            return Err(Refusal::Conflict(format!(
                "network {network} is on {there}, container {name} is on {here}; create the container again with the \
                 variable constraint:node=={there}"
            )));
        }
        if network.is_overlay && !node.engine.is_in_swarm() {
            return Err(Refusal::Conflict(format!(
                "container {name} is on {here}, whose engine has not joined the swarm of overlay network {}",
                network.name
            )));
        }
        if !container.networks.contains(id) {
            self.change(key, |container| _ = container.networks.insert(id.to_owned()));
            self.unsaved.now(Object::Container(key.clone()));
        }
        Ok(self.pin_network(network, &container.agent))
    }

    pub(crate) fn pin_network(&mut self, network: Arc<Network>, agent: &AgentId) -> Arc<Network> {
        if network.is_overlay || network.agent.is_some() {
            return network;
        }
        self.put_network(Network { agent: Some(agent.clone()), ..Network::clone(&network) })
    }

    pub(crate) fn remove_network(&mut self, id: String) {
        let Some(network) = self.view.networks.remove(&id) else { return };
        self.view.network_names.remove(&network.name);
        let members: Vec<Key> = self.view.network_users(&id).map(|container| container.key.clone()).collect();
        for key in members {
            self.change(&key, |container| _ = container.removed_networks.insert(id.clone(), network.name.clone()));
        }
        self.unsaved.now(Object::Network(id));
    }

    /// Another user may have a removed network's name now, and the engine would join the container to that network.
    pub(crate) fn check_networks_exist(&self, container: &Container) -> Result<(), Refusal> {
        let Some(id) = container.networks.iter().find(|id| !self.view.networks.contains_key(*id)) else {
            return Ok(());
        };
        let name = &container.name;
        Err(Refusal::NotFound(match container.removed_networks.get(id) {
            Some(network) => format!(
                "network {network} not found, because it was removed; create it again with `docker network create` or \
                 `docker compose up`, or create container {name} again"
            ),
            // Earlier releases did not record the network's name.
            None => format!("network {id} not found, because it was removed; create container {name} again"),
        }))
    }

    pub(crate) fn create_volume(
        &mut self,
        owner: String,
        reference: &str,
        is_shared: bool,
        body: Value,
    ) -> Result<Arc<Volume>, Refusal> {
        let (agent, name) = match reference.rsplit_once('/') {
            Some((agent, name)) => ((!is_shared).then_some(self.agent_named(agent)?), name),
            None => (None, reference),
        };
        let name = if name.is_empty() { self.ids.digits(64) } else { name.to_owned() };
        let existing = self.own_volume(&owner, &name)?;
        if !is_shared && agent.is_none() {
            self.view.check_volume_is_located(&name)?;
        }
        let Some(volume) = existing else {
            check_size("volume", &body, self.view.volumes.len())?;
            return Ok(self.put_volume(Volume {
                name,
                owner,
                created_ms: self.now.wall.0,
                is_shared,
                body,
                agent,
                earlier_agents: BTreeSet::new(),
                is_missing: false,
            }));
        };
        let volume = self.note_writable(volume, &body);
        match (&volume.agent, agent) {
            (Some(there), Some(wanted)) if *there != wanted && !volume.is_missing => {
                Err(Refusal::Conflict(format!("volume {name} already exists on {}", self.view.hostname(there))))
            }
            (_, Some(wanted)) if volume.is_missing => {
                Ok(self.put_volume(Volume { agent: Some(wanted), is_missing: false, ..Volume::clone(&volume) }))
            }
            (_, Some(wanted)) => Ok(self.pin_volume(volume, &wanted)),
            (_, None) => Ok(volume),
        }
    }

    /// A copy counts as data from its first writable mount on.
    fn note_writable(&mut self, volume: Arc<Volume>, body: &Value) -> Arc<Volume> {
        if !volume.is_read_only_copy() || body["Labels"][labels::COPY_READ_ONLY].is_string() {
            return volume;
        }
        let mut writable = Volume::clone(&volume);
        writable.body["Labels"].as_object_mut().map(|all| all.remove(labels::COPY_READ_ONLY));
        self.put_volume(writable)
    }

    fn agent_named(&self, name: &str) -> Result<AgentId, Refusal> {
        let node = self.view.nodes.values().filter(|node| node.is_named(name)).max_by_key(|node| node.is_ready());
        node.map(|node| node.id.clone()).ok_or_else(|| Refusal::Invalid(format!("the pool has no agent {name}")))
    }

    /// The owner's volume with this name, or `None` if the name is free.
    pub(crate) fn own_volume(&self, owner: &str, name: &str) -> Result<Option<Arc<Volume>>, Refusal> {
        names::check("volume", name)?;
        match self.view.volumes.get(name) {
            Some(volume) if volume.owner != owner => {
                Err(Refusal::Conflict(format!("the volume name {name} is already in use by another user")))
            }
            Some(volume) => Ok(Some(Arc::clone(volume))),
            None => check_size("volume", &Value::Null, self.view.volumes.len()).map(|()| None),
        }
    }

    /// The volume for a container on this agent. It is recorded if it is new.
    pub(crate) fn use_volume(&mut self, owner: &str, name: &str, agent: &AgentId) -> Arc<Volume> {
        match self.view.volumes.get(name).cloned() {
            Some(volume) if volume.is_read_only_copy() && volume.agent.as_ref() != Some(agent) => {
                let mut moved = Volume::clone(&volume);
                moved.earlier_agents.extend(moved.agent.replace(agent.clone()).map(|earlier| earlier.to_string()));
                self.put_volume(moved)
            }
            Some(volume) => self.pin_volume(volume, agent),
            None => self.put_volume(Volume {
                name: name.to_owned(),
                owner: owner.to_owned(),
                created_ms: self.now.wall.0,
                is_shared: false,
                body: serde_json::json!({"Name": name}),
                agent: Some(agent.clone()),
                earlier_agents: BTreeSet::new(),
                is_missing: false,
            }),
        }
    }

    /// Records that this agent has the volume, unless the record names another agent.
    pub(crate) fn pin_volume(&mut self, volume: Arc<Volume>, agent: &AgentId) -> Arc<Volume> {
        if volume.is_shared || volume.agent.as_ref().is_some_and(|pinned| pinned != agent || !volume.is_missing) {
            return volume;
        }
        self.put_volume(Volume { agent: Some(agent.clone()), is_missing: false, ..Volume::clone(&volume) })
    }

    pub(crate) fn put_volume(&mut self, volume: Volume) -> Arc<Volume> {
        let volume = Arc::new(volume);
        self.unsaved.now(Object::Volume(volume.name.clone()));
        self.view.volumes.insert(volume.name.clone(), Arc::clone(&volume));
        volume
    }

    pub(crate) fn remove_volume(&mut self, name: String) {
        if let Some(volume) = self.view.volumes.remove(&name) {
            if let Some(agent) = &volume.agent {
                self.set_discarded(agent, &name, self.view.gone.contains(agent));
            }
            self.unsaved.now(Object::Volume(name));
        }
    }
}

fn check_size(kind: &str, body: &Value, existing: usize) -> Result<(), Refusal> {
    if existing >= RECORDS_MAX {
        return Err(Refusal::Unsatisfiable(format!("the pool has {RECORDS_MAX} {kind}s; run `docker {kind} prune`")));
    }
    match body.to_string().len() {
        0..=BODY_BYTES_MAX => Ok(()),
        bytes => {
            Err(Refusal::Invalid(format!("a {kind}'s description has at most {BODY_BYTES_MAX} bytes, not {bytes}")))
        }
    }
}
