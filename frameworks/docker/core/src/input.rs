//! What the front reacts to.

use crate::{Amounts, Conditions, Key, NodeReport, PortRequest, Tag};
use proto_types::{AgentId, AgentInfo, Labels, SchedulerEvent};
use serde_json::Value;
use std::{collections::BTreeSet, sync::Arc};

/// Names a request until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// It gets exactly one [`crate::Action::Reply`], within a limited time.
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
    /// The agents that the master lists as connected. The first request waits for the engines of those too.
    Agents(Vec<(AgentId, AgentInfo)>),
    /// An operator has marked the agent as gone, or the master no longer knows it.
    AgentGone(AgentId),
    /// The job policies, which may close agents to a user.
    Policies(Vec<::access::budget::Budgets>),
    Tick,
}

/// A command with a [`Key`] or a network's id does not check the owner: the lookups of [`crate::View`] do that. The
/// answer is [`crate::Answer::Done`] unless a command names another.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Starts the node executors, and waits for their engines. Only needed while [`crate::View::engines`] is empty.
    ConnectEngines,
    /// Reserves the name, chooses the agent and launches the claim. The answer is [`crate::Answer::Placed`]. It does
    /// not wait for the claim, so the engine can work meanwhile. `Created` or `Abandon` must follow.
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
    /// Comes before the engine's `start`, `restart` or `build`. Waits until the container has a claim on its agent.
    Start(Key),
    /// The engine did not start the container. Frees its ports and its claim, unless it runs.
    StartFailed(Key),
    /// Its owner stops a container that a drain has stopped, so it does not start again by itself.
    StayStopped(Key),
    /// The engine has removed the container, or does not know it.
    Removed(Key),
    /// Comes before the engine's `rename`. If that fails, rename the container back.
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
    /// Comes before the engine's `connect`. Pins a local network to the container's agent. The answer is
    /// [`crate::Answer::Network`].
    ConnectNetwork {
        id: String,
        key: Key,
    },
    DisconnectNetwork {
        id: String,
        key: Key,
    },
    /// Forgets the network with this pool id. Comes after the engine's removal, which refuses a network in use.
    RemoveNetwork(String),
    /// The answer is [`crate::Answer::Volume`], with the existing volume if the owner has one of that name. An empty
    /// name is replaced by a random one. `agent/name` chooses the agent.
    CreateVolume {
        owner: String,
        name: String,
        is_shared: bool,
        body: Value,
    },
    /// Forgets the volume with this name. Comes after the engine's removal, which refuses a volume in use.
    RemoveVolume(String),
    /// Stores what a tag means. It is a conflict if the record is no longer `before`: ask the engines again.
    SetTag {
        name: String,
        before: Option<Arc<Tag>>,
        after: Tag,
    },
}

/// What decides where a new container goes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Placement {
    pub owner: String,
    /// Without one, the container gets a random name.
    pub name: Option<String>,
    /// The image as the client named it, for lists.
    pub image: String,
    /// The agents that have the image. That breaks ties.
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
    /// The caller's own agent, if the caller is a container. For a build: the agent with the cache.
    pub near: Option<AgentId>,
    pub auto_remove: bool,
    pub has_restart_policy: bool,
    /// Whether it only claims room for a build. No container is created, and `Abandon` ends it.
    pub is_build: bool,
}
