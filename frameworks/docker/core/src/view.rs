//! The read model of the front, and the lookups by name or id. A lookup that takes an owner only finds that user's
//! objects.

use crate::{
    Conditions, Container, Engine, Image, Key, Network, Refusal, Tag, Volume, protocol::API_VERSION_MAX,
    restore::Restore,
};
use imbl::{OrdMap, OrdSet};
use proto_types::{AgentId, AgentInfo, FrameworkId, time::Wall};
use std::sync::Arc;

/// The state that readers see. Cloning it is cheap.
#[derive(Debug, Clone, Default)]
pub struct View {
    pub framework: Option<FrameworkId>,
    pub subscribed: bool,
    /// The agents on which a node executor was started.
    pub nodes: OrdMap<AgentId, Arc<Node>>,
    /// The agents in `nodes` that will not return. This set is not stored, because the master knows it.
    pub gone: OrdSet<AgentId>,
    /// All owners' containers, including those that are being created.
    pub containers: OrdMap<Key, Arc<Container>>,
    /// All owners' networks, by the pool's id.
    pub networks: OrdMap<String, Arc<Network>>,
    /// All owners' volumes, by name.
    pub volumes: OrdMap<String, Arc<Volume>>,
    /// The tags of images, by the names that engines store.
    pub tags: OrdMap<String, Arc<Tag>>,
    /// The containers whose published ports are in use. The map only changes when such ports open or close.
    pub published: OrdMap<Key, Arc<Container>>,
    /// The number of requests that wait for room.
    pub waiting: usize,
    pub(crate) pool: String,
    pub(crate) restore: Restore,
    /// The containers by the ids that their engines gave them.
    pub(crate) keys_by_id: OrdMap<String, Key>,
    /// The containers by name. A name only has several if a release before 0.6 has stored them.
    pub(crate) names: OrdSet<(String, Key)>,
    /// The pool's id of each network, by its name.
    pub(crate) network_names: OrdMap<String, String>,
    /// The containers by the ids of their networks.
    pub(crate) network_users: OrdSet<(String, Key)>,
    /// The containers by the names of their volumes.
    pub(crate) volume_users: OrdSet<(String, Key)>,
    /// The containers that run without a claim, and since when.
    pub(crate) unclaimed: OrdMap<Key, Wall>,
    /// The time and reason of the latest refusal for lack of resources. It is cleared when a container is placed, or
    /// after a minute.
    pub(crate) last_refusal: Option<(Wall, String)>,
}

/// An agent as a member of the pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    pub id: AgentId,
    pub hostname: String,
    /// The agent's description. After a restart of the front, it is empty until the agent is offered.
    pub info: Arc<AgentInfo>,
    pub joined: Wall,
    pub state: NodeState,
    /// When the state began.
    pub since: Wall,
    /// The engine at its last report.
    pub engine: Arc<Engine>,
    pub images: Arc<Vec<Image>>,
    pub containers: usize,
    pub claims: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeState {
    Ready,
    /// The agent has no tunnel to the front. The text is the reason, if one is known.
    Away(String),
    EngineDown(String),
    /// The agent's engine only supports later versions of the API than the front does.
    LeftOut(String),
}

impl Node {
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.state == NodeState::Ready
    }

    /// Why the agent cannot serve requests, as a sentence without a full stop.
    #[must_use]
    pub fn why_unavailable(&self) -> Option<String> {
        let name = &self.hostname;
        match &self.state {
            NodeState::Ready => None,
            NodeState::Away(why) if why.is_empty() => Some(format!("agent {name} is away")),
            NodeState::Away(why) => Some(format!("agent {name} is away: {why}")),
            NodeState::EngineDown(why) => Some(format!("the Docker engine of agent {name} does not answer: {why}")),
            NodeState::LeftOut(why) => Some(format!("agent {name} is left out: {why}")),
        }
    }

    /// Whether its engine's reports arrive, so that the states of its containers are current.
    pub(crate) const fn is_reporting(&self) -> bool {
        matches!(self.state, NodeState::Ready | NodeState::LeftOut(_))
    }

    /// Whether the agent advertises an engine, or has containers of the pool.
    pub(crate) fn should_have_engine(&self) -> bool {
        self.containers > 0 || has_engine_attribute(&self.info)
    }

    /// Whether `name` is the agent's hostname or id.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.hostname.eq_ignore_ascii_case(name) || self.id.as_str() == name
    }
}

pub(crate) fn has_engine_attribute(info: &AgentInfo) -> bool {
    info.attributes.named(proto_types::attributes::DOCKER_ENGINE).next().is_some()
}

impl View {
    /// The reasons why agents that should have an engine do not report.
    pub fn missing_engines(&self) -> impl Iterator<Item = String> {
        self.absent_engines().filter_map(|node| node.why_unavailable())
    }

    /// The agents whose engines are expected back.
    pub(crate) fn absent_engines(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values().filter(|node| self.expects_engine(node) && !node.is_reporting())
    }

    pub(crate) fn expects_engine(&self, node: &Node) -> bool {
        node.should_have_engine() || self.restore.awaits(&node.id)
    }

    /// The value of the label [`docker_front_api::labels::POOL`]. It is empty until the first subscription.
    #[must_use]
    pub fn pool(&self) -> &str {
        &self.pool
    }

    /// The agents whose engines serve requests.
    pub fn engines(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values().filter(|node| node.is_ready())
    }

    /// The agent, if its engine serves requests.
    pub fn ready(&self, agent: &AgentId) -> Result<&Arc<Node>, Refusal> {
        let node = self.nodes.get(agent).ok_or_else(|| Refusal::Unavailable(format!("agent {agent} is away")))?;
        node.why_unavailable().map_or(Ok(node), |why| Err(Refusal::Unavailable(why)))
    }

    /// The agent's hostname, or its id if it is unknown.
    #[must_use]
    pub fn hostname<'a>(&'a self, agent: &'a AgentId) -> &'a str {
        self.nodes.get(agent).map_or(agent.as_str(), |node| &node.hostname)
    }

    /// The pool's version of the API, such as `(1, 41)`: the lowest of its engines.
    #[must_use]
    pub fn api_version(&self) -> Option<(u32, u32)> {
        self.engines().filter_map(|node| node.engine.api_version()).min().map(|lowest| lowest.min(API_VERSION_MAX))
    }

    /// The agent for builds, pulls and loads. It is the oldest one that meets the constraints, so its cache is reused.
    pub fn build_agent(&self, conditions: &Conditions) -> Result<&Arc<Node>, Refusal> {
        self.engines().next().ok_or_else(|| self.no_engine())?;
        let is_allowed = |node: &&Arc<Node>| conditions.unmet_constraint(node).is_none();
        let allowed = self.engines().filter(is_allowed);
        if let Some(node) = allowed.min_by_key(|node| (conditions.unmet_wishes(node), node.joined)) {
            return Ok(node);
        }
        match self.absent_engines().filter(is_allowed).find_map(|node| node.why_unavailable()) {
            Some(why) => Err(Refusal::Unavailable(why)),
            None => Err(Refusal::Unsatisfiable(format!("no agent meets {conditions}"))),
        }
    }

    /// An agent whose engine can create overlay networks.
    #[must_use]
    pub fn swarm_manager(&self) -> Option<&Arc<Node>> {
        self.engines().find(|node| node.engine.is_swarm_manager())
    }

    /// Finds a container by its id, the unique beginning of its id, `name`, `/name` or `agent/name`.
    pub fn container(&self, owner: &str, reference: &str) -> Result<&Arc<Container>, Refusal> {
        let owned = |key: &Key| self.containers.get(key).filter(|found| found.owner == owner && !found.id.is_empty());
        let without_slash = reference.strip_prefix('/').unwrap_or(reference);
        let (agent, name) =
            without_slash.rsplit_once('/').map_or((None, without_slash), |(agent, name)| (Some(agent), name));
        let is_on_agent = |found: &&Arc<Container>| {
            agent.is_none_or(|agent| self.nodes.get(&found.agent).is_some_and(|node| node.is_named(agent)))
        };
        let named =
            || keys_under(&self.names, name).filter_map(owned).filter(is_on_agent).max_by_key(|found| found.created_ms);
        if let Some(found) = self.keys_by_id.get(reference).and_then(owned).or_else(named) {
            return Ok(found);
        }
        let mut matches = with_prefix(&self.keys_by_id, reference).filter_map(owned);
        match (matches.next(), matches.next()) {
            (Some(found), None) => Ok(found),
            (None, _) => {
                // An engine may have created a container whose id the front has not stored.
                let unfinished = keys_under(&self.names, name).filter_map(|key| self.containers.get(key));
                if let Some(found) = unfinished.filter(is_on_agent).find(|found| found.owner == owner) {
                    self.ready(&found.agent)?;
                }
                let missing = || Refusal::NotFound(format!("No such container: {reference}"));
                Err(self.cannot_tell("container", reference).unwrap_or_else(missing))
            }
            _ => Err(Refusal::Invalid(format!("Multiple IDs found with provided prefix: {reference}"))),
        }
    }

    /// The container of any owner with this full id.
    #[must_use]
    pub fn container_by_id(&self, id: &str) -> Option<&Arc<Container>> {
        self.containers.get(self.keys_by_id.get(id)?)
    }

    pub fn containers_of<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = &'a Arc<Container>> {
        self.containers.values().filter(move |container| container.owner == owner && !container.id.is_empty())
    }

    /// Finds a network by the pool's id, its name, the unique beginning of the pool's id, or the engine's id.
    pub fn network(&self, owner: &str, reference: &str) -> Result<&Arc<Network>, Refusal> {
        let is_owned = |network: &&Arc<Network>| network.owner == owner;
        let named = || self.network_by_name(reference).filter(is_owned);
        if let Some(found) = self.networks.get(reference).filter(is_owned).or_else(named) {
            return Ok(found);
        }
        let mut matches = with_prefix(&self.networks, reference).filter(is_owned);
        match (matches.next(), matches.next()) {
            (Some(found), None) => Ok(found),
            (None, _) => (self.networks.values().filter(is_owned))
                .find(|network| network.engine_id.as_deref() == Some(reference))
                .ok_or_else(|| Refusal::NotFound(format!("network {reference} not found"))),
            _ => Err(Refusal::Invalid(format!("network {reference} is ambiguous"))),
        }
    }

    pub fn networks_of<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = &'a Arc<Network>> {
        self.networks.values().filter(move |network| network.owner == owner)
    }

    /// Finds a volume by `name` or `agent/name`.
    pub fn volume(&self, owner: &str, reference: &str) -> Result<&Arc<Volume>, Refusal> {
        let (agent, name) = reference.rsplit_once('/').map_or((None, reference), |(agent, name)| (Some(agent), name));
        let node = |volume: &Volume| self.nodes.get(volume.agent.as_ref()?);
        (self.volumes.get(name))
            .filter(|volume| volume.owner == owner)
            .filter(|volume| agent.is_none_or(|agent| node(volume).is_some_and(|node| node.is_named(agent))))
            .ok_or_else(|| Refusal::NotFound(format!("get {reference}: no such volume")))
    }

    pub fn volumes_of<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = &'a Arc<Volume>> {
        self.volumes.values().filter(move |volume| volume.owner == owner)
    }

    /// The network of any owner with exactly this name.
    #[must_use]
    pub fn network_by_name(&self, name: &str) -> Option<&Arc<Network>> {
        self.networks.get(self.network_names.get(name)?)
    }

    /// The containers, running or not, that use the network with this pool id.
    pub fn network_users<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a Arc<Container>> + use<'a> {
        keys_under(&self.network_users, id).filter_map(|key| self.containers.get(key))
    }

    /// A container, running or not, that uses this volume.
    #[must_use]
    pub fn volume_user(&self, name: &str) -> Option<&Arc<Container>> {
        self.containers.get(keys_under(&self.volume_users, name).next()?)
    }

    /// The refusal for a pool without a usable engine.
    #[must_use]
    pub fn no_engine(&self) -> Refusal {
        let why = match self.nodes.values().find_map(|node| node.why_unavailable()) {
            Some(why) => why,
            None if self.subscribed => "no agent with a Docker engine has offered resources".to_owned(),
            None => "the front is not connected to a master".to_owned(),
        };
        Refusal::Unavailable(format!("no Docker engine is available: {why}"))
    }
}

/// The keys of the containers that an index lists under a name.
pub(crate) fn keys_under<'a>(index: &'a OrdSet<(String, Key)>, name: &str) -> impl Iterator<Item = &'a Key> + use<'a> {
    let name = name.to_owned();
    let from = (name.clone(), Key(String::new()));
    index.range(from..).take_while(move |(other, _)| *other == name).map(|(_, key)| key)
}

/// The values whose keys begin with a text. An empty text matches nothing.
fn with_prefix<'a, V: Clone>(map: &'a OrdMap<String, V>, prefix: &str) -> impl Iterator<Item = &'a V> + use<'a, V> {
    let prefix = prefix.to_owned();
    let following = map.range(prefix.clone()..);
    following.take_while(move |(key, _)| !prefix.is_empty() && key.starts_with(&prefix)).map(|(_, value)| value)
}
