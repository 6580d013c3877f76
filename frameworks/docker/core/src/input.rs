//! The inputs of the front's core.

use crate::{Amounts, Conditions, Key, NodeReport, PortRequest, Tag};
use proto_types::{AgentId, AgentInfo, Labels, SchedulerEvent};
use serde_json::Value;
use std::{collections::BTreeSet, sync::Arc};

/// Identifies a request until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// The core sends exactly one [`crate::Action::Reply`] for each command, within a limited time.
    Command {
        request: RequestId,
        command: Command,
    },
    Scheduler(SchedulerEvent),
    /// The reports of one agent must arrive in the order in which they were made.
    Node {
        agent: AgentId,
        report: NodeReport,
    },
    /// The agents that the master lists as connected. The first request also waits for these agents' engines.
    Agents(Vec<(AgentId, AgentInfo)>),
    /// An operator has marked the agent as gone, or the master no longer knows it.
    AgentGone(AgentId),
    /// The job policies, which may close agents to a user.
    Policies(Vec<::access::budget::Budgets>),
    Tick,
}

/// A request to the core. The answer is [`crate::Answer::Done`], unless a command names another one. The core does not
/// check who owns a [`Key`] or a network's id, because the lookups of [`crate::View`] have done that.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Starts the node executors, and waits for their engines. Only needed while [`crate::View::engines`] is empty.
    ConnectEngines,
    /// Reserves the name, chooses the agent and launches the claim. The answer is [`crate::Answer::Placed`]. The core
    /// answers before the claim runs, so that the engine can work meanwhile. `Created` or `Abandon` must follow.
    Place(Box<Placement>),
    /// Waits until the agent has assigned GPUs to a placed container. The answer is [`crate::Answer::Assigned`].
    AwaitGpus(Key),
    /// The engine has created the container with this id.
    Created {
        key: Key,
        id: String,
    },
    /// The container was placed, but not created. Frees its name and its claim.
    Abandon(Key),
    /// Waits until the container has a claim on its agent. Send this before the engine's `start`, `restart` or `build`.
    Start(Key),
    /// The engine did not start the container. The core frees its ports and its claim, unless the container is running.
    StartFailed(Key),
    /// The engine has answered [`crate::Action::StartContainer`] for this id. `error` is its message if it has failed.
    StartAnswered {
        id: String,
        error: Option<String>,
    },
    /// The owner has stopped a container that a drain had already stopped. The container no longer starts again by
    /// itself.
    StayStopped(Key),
    /// The engine has removed the container, or does not know it.
    Removed(Key),
    /// Send this before the engine's `rename`. If the engine refuses, send it again with the old name.
    Rename {
        key: Key,
        name: String,
    },
    /// The engine has updated the container's restart policy.
    SetRestartPolicy {
        key: Key,
        has_restart_policy: bool,
    },
    /// The answer is [`crate::Answer::Network`]. `body` is the checked body of the client's request.
    CreateNetwork {
        owner: String,
        name: String,
        is_overlay: bool,
        body: Value,
    },
    /// An engine has created the network with this pool id, and gave it `engine_id`.
    NetworkCreated {
        id: String,
        engine_id: String,
        agent: AgentId,
    },
    /// Pins a local network to the container's agent. Send this before the engine's `connect`. The answer is
    /// [`crate::Answer::Network`].
    ConnectNetwork {
        id: String,
        key: Key,
    },
    DisconnectNetwork {
        id: String,
        key: Key,
    },
    /// Forgets the network with this pool id. Send this after the engine has removed the network, because the engine
    /// refuses to remove one that is in use.
    RemoveNetwork(String),
    /// The answer is [`crate::Answer::Volume`], with the existing volume if the owner has one of that name. An empty
    /// name is replaced by a random one. `agent/name` chooses the agent.
    CreateVolume {
        owner: String,
        name: String,
        is_shared: bool,
        body: Value,
    },
    /// Forgets the volume with this name. Send this after the engine has removed the volume, because the engine refuses
    /// to remove one that is in use.
    RemoveVolume(String),
    /// Stores which image a tag names. If the stored record is no longer `before`, the core refuses with a conflict,
    /// and the caller must ask the engines again.
    SetTag {
        name: String,
        before: Option<Arc<Tag>>,
        after: Tag,
    },
}

/// The parts of a new container that decide on which agent it runs.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Placement {
    pub owner: String,
    /// If the client gives no name, the container gets a random one.
    pub name: Option<String>,
    /// The image as the client named it, for lists.
    pub image: String,
    /// The agents that have the image. They are preferred among otherwise equal agents.
    pub image_on: BTreeSet<AgentId>,
    /// The command as one line, for lists.
    pub command: String,
    /// The client's labels.
    pub labels: Labels,
    pub amounts: Amounts,
    /// The GPUs that the client has named.
    pub gpus: Vec<String>,
    pub conditions: Conditions,
    /// Names or ids of the owner's networks. `default`, `bridge`, `host` and `none` are skipped.
    pub networks: Vec<String>,
    /// Named volumes. Those that do not exist yet are recorded for the owner.
    pub volumes: Vec<String>,
    /// References to the owner's containers that must be on the same agent, as for `--volumes-from` or `--link`.
    pub beside: Vec<String>,
    pub ports: Vec<PortRequest>,
    /// The preferred agent. For a request from a container, this is that container's agent. For a build, it is the
    /// agent with the build cache.
    pub near: Option<AgentId>,
    pub auto_remove: bool,
    pub has_restart_policy: bool,
    /// Whether the placement only claims resources for a build. No container is created, and `Abandon` ends the claim.
    pub is_build: bool,
}
