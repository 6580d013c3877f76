//! The records of containers, networks and volumes, in the form in which they are stored.

use crate::{
    Amounts,
    store::{optional_text, text},
};
use docker_front_api::{copies, labels};
use proto_types::{AgentId, Labels, TaskId};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::RangeInclusive,
};

/// The front's own name for a container. It exists before the engine's id does, and never changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Key(pub String);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    pub key: Key,
    /// The engine's id. It is empty while the container is being created, and lookups skip the container until then.
    pub id: String,
    /// The name without the engine's leading slash.
    pub name: String,
    pub owner: String,
    #[serde(with = "text")]
    pub agent: AgentId,
    pub created_ms: u64,
    /// The state at the agent's last report.
    pub state: ContainerState,
    pub image: String,
    pub command: String,
    /// The client's labels.
    pub labels: Labels,
    pub amounts: Amounts,
    /// The GPUs that each claim of the container must get. The list is empty for containers of releases before 0.5.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gpus: Vec<String>,
    pub ports: Vec<Port>,
    /// The pool's ids of its networks.
    pub networks: BTreeSet<String>,
    /// The names of those among them that have been removed, by their ids.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub removed_networks: BTreeMap<String, String>,
    pub volumes: BTreeSet<String>,
    pub auto_remove: bool,
    pub has_restart_policy: bool,
    /// Whether a drain has stopped the container despite its restart policy. The container starts again when its agent
    /// has enough free resources.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resumes: bool,
    /// Whether `resumes` was read from a backup, and may be outdated. The agent's next report corrects it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_restored: bool,
    /// Whether the front has changed `name` because of a conflict, and the engine still has the old one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_rename: bool,
    pub claim: Option<Claim>,
    /// The claim of the container that this one replaces. This container's first claim takes over its resources.
    #[serde(default, with = "optional_text", skip_serializing_if = "Option::is_none")]
    pub replaces: Option<TaskId>,
    /// Whether a start was allowed, and its result is not known yet.
    #[serde(skip)]
    pub is_starting: bool,
}

/// The engine's `State.Status`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ContainerState {
    Created,
    Running,
    Paused,
    Restarting,
    Removing,
    Exited,
    #[serde(other)]
    Dead,
}

/// The task that holds a container's resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    #[serde(with = "text")]
    pub task: TaskId,
    pub state: ClaimState,
    /// Whether another container held one of the ports when the claim was launched. Such a claim is replaced when its
    /// container starts.
    pub lacks_ports: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
}

/// What the front knows about a stop of a claim's container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stop {
    /// A kill of the claim stops the container, and no update has given the reason yet.
    AwaitsReason,
    /// The owner has stopped the container, or the front has given up starting it. A drain does not undo that.
    Final,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClaimState {
    /// The node executor has not confirmed the claim yet.
    Launched,
    Held,
    /// The claim is being killed.
    Ending,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    #[default]
    Tcp,
    Udp,
    Sctp,
}

/// A port that a client wants published.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PortRequest {
    pub container_port: u16,
    pub protocol: Protocol,
    /// The client's `HostIp`. The core stores it for the listener that publishes the port.
    pub host_ip: String,
    /// The host ports to choose from, usually only one. If the client names none, the port comes from the agent's
    /// offer.
    pub host_ports: Option<RangeInclusive<u16>>,
}

/// A published port. The front and the engine use the same number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    pub container_port: u16,
    pub protocol: Protocol,
    pub host_ip: String,
    pub host_port: u16,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The pool's id: 64 hexadecimal digits.
    pub id: String,
    /// The name is unique in the pool.
    pub name: String,
    pub owner: String,
    pub created_ms: u64,
    pub is_overlay: bool,
    /// The body of the client's request.
    pub body: Value,
    /// The agent to which a local network is pinned. Its first container sets it.
    #[serde(with = "optional_text")]
    pub agent: Option<AgentId>,
    /// The engine's id, once an engine has created the network.
    pub engine_id: Option<String>,
    /// The agent whose engine has created the network. A local network can be created before it has a container, and
    /// then moves to the agent of its first one.
    #[serde(default, with = "optional_text")]
    pub created_on: Option<AgentId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// The name is unique in the pool.
    pub name: String,
    pub owner: String,
    pub created_ms: u64,
    /// Whether its data is on shared storage. Such a volume pins no container.
    pub is_shared: bool,
    /// The body of the client's request, or only the name if a container has named the volume first.
    pub body: Value,
    /// The agent to which a local volume is pinned. Its first container sets it, unless the client has chosen the
    /// agent.
    #[serde(with = "optional_text")]
    pub agent: Option<AgentId>,
    /// The ids of the agents from which a read-only copy has moved away. Their engines still have the volume.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub earlier_agents: BTreeSet<String>,
    /// Whether its agent's engine lacked it after a restore, and nobody has used it there since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_missing: bool,
}

impl Volume {
    pub(crate) fn is_read_only_copy(&self) -> bool {
        self.body["Labels"][labels::COPY_READ_ONLY].is_string()
    }

    /// Whether the volume is the copy of a bind mount that containers may have written to. Such a copy is never pruned,
    /// because an engine never prunes a bind mount.
    #[must_use]
    pub fn is_writable_copy(&self) -> bool {
        copies::kind_of(&self.name).is_some() && !self.is_read_only_copy()
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl Container {
    /// Whether its published ports are in use.
    #[must_use]
    pub const fn is_active(&self) -> bool {
        self.state.runs() || self.is_starting
    }
}

impl ContainerState {
    const ALL: [Self; 7] =
        [Self::Created, Self::Running, Self::Paused, Self::Restarting, Self::Removing, Self::Exited, Self::Dead];

    /// Parses the engine's name of a state. An unknown name counts as `dead`.
    #[must_use]
    pub fn of(word: &str) -> Self {
        Self::ALL.into_iter().find(|state| state.name() == word).unwrap_or(Self::Dead)
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Restarting => "restarting",
            Self::Removing => "removing",
            Self::Exited => "exited",
            Self::Dead => "dead",
        }
    }

    /// Whether a container in this state needs a claim.
    #[must_use]
    pub const fn runs(self) -> bool {
        matches!(self, Self::Running | Self::Paused | Self::Restarting)
    }
}

impl Protocol {
    #[must_use]
    pub fn of(word: &str) -> Option<Self> {
        [Self::Tcp, Self::Udp, Self::Sctp].into_iter().find(|protocol| protocol.name().eq_ignore_ascii_case(word))
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
        }
    }
}
