//! Follows what engines report about containers, and rebuilds missing records from their labels.

use super::{APPEAR_WITHIN, Progress, SETTLE, StopNews};
use crate::{Action, Amounts, Container, ContainerState, Key, Network, Pool, Port, ReportedContainer, store::Object};
use docker_front_api::labels;
use proto_types::{AgentId, Labels};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The node executor ends the claim of a container that has ended. After this time the core does.
const RELEASE_AFTER: Duration = Duration::from_secs(5);

/// The content of the label [`labels::RECORD`], after the signature.
#[derive(Serialize, Deserialize)]
struct LabelRecord {
    key: Key,
    owner: String,
    agent: String,
    created_ms: u64,
    amounts: Amounts,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    gpus: Vec<String>,
    ports: Vec<Port>,
    /// The id and name of each network, and whether it is an overlay.
    networks: Vec<(String, String, bool)>,
    volumes: BTreeSet<String>,
    auto_remove: bool,
    has_restart_policy: bool,
}

/// The labels of a new container.
pub(crate) fn signed_labels(pool: &Pool, container: &Container) -> Labels {
    let networks = container.networks.iter().filter_map(|id| pool.view.networks.get(id));
    let record = serde_json::json!(LabelRecord {
        key: container.key.clone(),
        owner: container.owner.clone(),
        agent: container.agent.to_string(),
        created_ms: container.created_ms,
        amounts: container.amounts,
        gpus: container.gpus.clone(),
        ports: container.ports.clone(),
        networks: networks.map(|network| (network.id.clone(), network.name.clone(), network.is_overlay)).collect(),
        volumes: container.volumes.clone(),
        auto_remove: container.auto_remove,
        has_restart_policy: container.has_restart_policy,
    })
    .to_string();
    let signed = format!("{} {record}", pool.secret.sign(&record));
    let labels = [
        (labels::POOL, pool.view.pool()),
        (labels::AGENT, pool.view.hostname(&container.agent)),
        (labels::AGENT_ID, container.agent.as_str()),
        (labels::OWNER, &container.owner),
        (labels::KEY, &container.key.0),
        (labels::TASK, &container.key.0),
        (labels::RECORD, &signed),
    ];
    labels.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

impl Pool {
    /// Takes the complete list of an agent's containers.
    pub(crate) fn on_all_containers(&mut self, agent: &AgentId, containers: Vec<ReportedContainer>) {
        let before = self.view.containers.clone();
        let mut missing: BTreeSet<Key> = self.containers.on_agent(agent).into_iter().collect();
        for reported in containers {
            let name = reported.name.trim_start_matches('/').to_owned();
            if let Some(key) = self.on_container(agent, reported) {
                // Single reports can be older than a rename. This list shows a rename that a crash has cut short.
                self.change(&key, |container| {
                    if !container.needs_rename {
                        container.name = name;
                    }
                });
                missing.remove(&key);
            }
        }
        for key in missing {
            let Some(progress) = self.containers.progress.get_mut(&key) else { continue };
            if progress.is_reported {
                self.forget(&key);
            } else {
                progress.missing_at.get_or_insert(self.now.monotonic + APPEAR_WITHIN);
            }
        }
        // This comes last, because a container in the list may have the name of a missing or renamed one.
        for key in self.containers.on_agent(agent) {
            if before.get(&key).map(|old| &old.name) != self.view.containers.get(&key).map(|new| &new.name) {
                self.resolve_name_conflict(&key);
            }
        }
    }

    /// Takes the report of a single container.
    pub(crate) fn on_one_container(&mut self, agent: &AgentId, reported: ReportedContainer) {
        let is_new = self.view.container_by_id(&reported.id).is_none();
        if let Some(key) = self.on_container(agent, reported).filter(|_| is_new) {
            self.resolve_name_conflict(&key);
        }
    }

    /// Returns the container's key if it belongs to the pool.
    fn on_container(&mut self, agent: &AgentId, reported: ReportedContainer) -> Option<Key> {
        let key = Key(reported.labels.get(labels::KEY)?.clone());
        let Some(known) = self.view.containers.get(&key) else { return self.on_unknown_container(agent, reported) };
        // An image that was committed from a container passes its labels on to others.
        if known.agent != *agent || !(known.id.is_empty() || known.id == reported.id) {
            return None;
        }
        let now = self.now.monotonic;
        let progress = self.containers.progress.get_mut(&key)?;
        progress.is_reported = true;
        progress.missing_at = None;
        progress.is_interrupted = reported.is_interrupted;
        if reported.state.runs() {
            if !known.state.runs() || known.state == ContainerState::Restarting {
                progress.starting_until = now;
                progress.hold_until = now;
            }
        } else if reported.state != ContainerState::Created {
            // The report can be older than a start that was just allowed.
            progress.starting_until = progress.starting_until.min(now + SETTLE);
            progress.hold_until = progress.hold_until.max(now + RELEASE_AFTER);
        }
        // A container that is just being stopped still runs, so its next report decides.
        let is_stopping = reported.state.runs() && reported.is_interrupted == Some(true);
        if known.state.runs() && reported.is_interrupted == Some(true) {
            self.note_stop(&key, StopNews::Killed);
        } else if reported.state.runs() && !is_stopping {
            self.note_stop(&key, StopNews::Runs);
        }
        self.change(&key, |container| {
            if container.is_restored && !is_stopping {
                container.is_restored = false;
                container.resumes = reported.is_interrupted.unwrap_or(container.resumes);
            }
            container.needs_rename &= container.name != reported.name.trim_start_matches('/');
            container.id = reported.id;
            container.state = reported.state;
        });
        Some(key)
    }

    pub(crate) fn on_container_removed(&mut self, agent: &AgentId, id: &str) {
        if let Some(container) = self.view.container_by_id(id).filter(|container| container.agent == *agent).cloned() {
            self.forget(&container.key);
        }
    }

    fn on_unknown_container(&mut self, agent: &AgentId, reported: ReportedContainer) -> Option<Key> {
        let (signature, text) = reported.labels.get(labels::RECORD)?.split_once(' ')?;
        let record: LabelRecord = serde_json::from_str(text).ok()?;
        let is_genuine = self.secret.sign(text) == signature
            && record.agent == agent.as_str()
            && reported.labels.get(labels::KEY) == Some(&record.key.0);
        if !is_genuine || reported.state == ContainerState::Removing {
            return None;
        }
        if self.containers.removed.contains(&record.key) {
            self.outbox.push(Action::RemoveContainer(agent.clone(), reported.id));
            return None;
        }
        let container = self.adopt(agent, record, reported);
        let summary = format!("container {} was found on {}", container.name, self.view.hostname(agent));
        self.record_event("container_adopted", &container, summary);
        self.unsaved.now(Object::Container(container.key.clone()));
        Some(container.key.clone())
    }

    fn adopt(&mut self, agent: &AgentId, record: LabelRecord, mut reported: ReportedContainer) -> Arc<Container> {
        let mut removed_networks = BTreeMap::new();
        for (id, name, is_overlay) in &record.networks {
            if let Some(network) = self.view.networks.get(id).cloned() {
                self.pin_network(network, agent);
            } else if self.view.network_names.contains_key(name) {
                // Another network has the name, so the one in the container's label was removed.
                removed_networks.insert(id.clone(), name.clone());
            } else {
                self.put_network(Network {
                    id: id.clone(),
                    name: name.clone(),
                    owner: record.owner.clone(),
                    created_ms: record.created_ms,
                    is_overlay: *is_overlay,
                    body: serde_json::json!({"Name": name, "Driver": if *is_overlay { "overlay" } else { "bridge" }}),
                    agent: (!is_overlay).then(|| agent.clone()),
                    engine_id: None,
                    created_on: None,
                });
            }
        }
        for name in &record.volumes {
            self.use_volume(&record.owner, name, agent);
        }
        reported.labels.retain(|name, _| !name.starts_with("proffer."));
        let container = Container {
            key: record.key,
            id: reported.id,
            name: reported.name.trim_start_matches('/').to_owned(),
            owner: record.owner,
            agent: agent.clone(),
            created_ms: record.created_ms,
            state: reported.state,
            image: reported.image,
            command: String::new(),
            labels: reported.labels,
            amounts: record.amounts,
            gpus: record.gpus,
            ports: record.ports,
            networks: record.networks.into_iter().map(|(id, ..)| id).collect(),
            removed_networks,
            volumes: record.volumes,
            auto_remove: record.auto_remove,
            has_restart_policy: record.has_restart_policy,
            resumes: record.has_restart_policy && reported.is_interrupted == Some(true),
            is_restored: false,
            needs_rename: false,
            claim: None,
            replaces: None,
            is_starting: false,
        };
        let hold_until = self.now.monotonic + RELEASE_AFTER;
        let is_interrupted = reported.is_interrupted;
        self.insert(container, Progress { is_reported: true, is_interrupted, hold_until, ..Progress::default() })
    }
}
