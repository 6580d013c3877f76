//! The inputs of the Docker front's core. The Docker front serves Docker's API for the whole cluster.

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
    /// A report about the container engine of an agent. The shell must pass each agent's reports to the core in their
    /// original order.
    Node {
        agent: AgentId,
        report: NodeReport,
    },
    /// The agents that the master lists as connected. [`Command::ConnectEngines`] waits a few seconds for those of them
    /// that have a container engine.
    Agents(Vec<(AgentId, AgentInfo)>),
    /// All agents that the master knows and that are not gone. Send this while [`crate::View::awaits_agents`] is true.
    KnownAgents(Vec<(AgentId, AgentInfo)>),
    /// An operator has marked the agent as gone, or the master no longer knows it.
    AgentGone(AgentId),
    /// The operator's policies for batch jobs. If a policy forbids a user to use an agent, the core places none of that
    /// user's containers there.
    Policies(Vec<::access::budget::Budgets>),
    Tick,
}

/// A request to the core. The core answers with [`crate::Answer::Done`], unless the command's documentation names
/// another answer.
///
/// The core does not check that the user owns the container or network in a command. The caller must find the [`Key`]
/// or the network's id with a lookup of [`crate::View`], which checks the owner.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Starts the node executors, which link the agents' container engines to the Docker front, and waits until the
    /// engines are connected. Only needed while [`crate::View::engines`] is empty.
    ConnectEngines,
    /// Chooses the agent for a new container, and reserves the container's name. The answer is
    /// [`crate::Answer::Placed`].
    ///
    /// The core also launches the container's claim, which is a task that holds the container's resources. The core
    /// does not wait until that task runs, so the engine can create the container in the meantime. Afterwards, the
    /// caller must send `Created` or `Abandon`.
    Place(Box<Placement>),
    /// Waits until the agent has assigned GPUs to a placed container. The answer is [`crate::Answer::Assigned`].
    AwaitGpus(Key),
    /// The engine has created the container with this id.
    Created {
        key: Key,
        id: String,
    },
    /// The container was placed, but the engine has not created it. The core frees the container's name and resources.
    Abandon(Key),
    /// Waits until the container's resources are set aside on its agent. Send this before you ask the engine to start
    /// or restart a container, or to build an image.
    Start(Key),
    /// The engine did not start the container. The core frees the container's ports and resources, unless the container
    /// turns out to be running.
    StartFailed(Key),
    /// The engine has answered [`crate::Action::StartContainer`] for the container with this id. If the start has
    /// failed, `error` is the engine's message.
    StartAnswered {
        id: String,
        error: Option<String>,
    },
    /// The owner stops a container with a restart policy, so it must not start again after a drain. Send this before
    /// you ask the engine.
    StayStopped(Key),
    /// The engine has not carried out the stop that [`Self::StayStopped`] has announced.
    StopFailed(Key),
    /// The engine has removed the container, or does not know it.
    Removed(Key),
    /// Changes a container's name in the core. Send this before you ask the engine to rename the container. If the
    /// engine refuses, send this command again with the old name.
    Rename {
        key: Key,
        name: String,
    },
    /// The engine has updated the container's restart policy.
    SetRestartPolicy {
        key: Key,
        has_restart_policy: bool,
    },
    /// Records a new network. The answer is [`crate::Answer::Network`]. `body` is the JSON of the client's request,
    /// which the caller has already validated.
    CreateNetwork {
        owner: String,
        name: String,
        is_overlay: bool,
        body: Value,
    },
    /// An engine has created a network. `id` is the id that the core gave to the network, and `engine_id` is the id
    /// that the engine gave to it.
    NetworkCreated {
        id: String,
        engine_id: String,
        agent: AgentId,
    },
    /// Records that a container joins a network. Send this before you ask the engine to connect the container. The
    /// answer is [`crate::Answer::Network`].
    ///
    /// Only an overlay network can span several agents. Any other network is tied to the container's agent from now on.
    ConnectNetwork {
        id: String,
        key: Key,
    },
    DisconnectNetwork {
        id: String,
        key: Key,
    },
    /// Forgets a network. The string is the id that the core gave to the network. Send this only after the engine has
    /// removed the network, because the engine refuses if the network is in use.
    RemoveNetwork(String),
    /// Records a new volume. The answer is [`crate::Answer::Volume`]. If the owner already has a volume with this name,
    /// the answer holds that volume.
    ///
    /// If `name` is empty, the volume gets a random name. A name such as `node1/data` puts the volume `data` on the
    /// agent `node1`, unless the volume is shared.
    CreateVolume {
        owner: String,
        name: String,
        is_shared: bool,
        body: Value,
    },
    /// Forgets the volume with this name. Send this after the engine has removed the volume, because the engine refuses
    /// to remove one that is in use.
    RemoveVolume(String),
    /// Records which image a tag, such as `web:latest`, refers to.
    ///
    /// `before` is the record that the caller has read, and `after` is the new record. If another request has changed
    /// the record to something else in between, the core refuses with a conflict. The caller must then ask the engines
    /// again which image they have under the tag.
    SetTag {
        name: String,
        before: Option<Arc<Tag>>,
        after: Tag,
    },
    /// Stops waiting for the engines of these agents after a restore. The core still takes their later reports.
    StopAwaiting(Vec<AgentId>),
}

/// The parts of a new container that decide on which agent it runs.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Placement {
    pub owner: String,
    /// If the client gives no name, the container gets a random one.
    pub name: Option<String>,
    /// The image's name, as the client wrote it. Lists such as `docker ps` show it.
    pub image: String,
    /// The agents that have the image. They are preferred among otherwise equal agents.
    pub image_on: BTreeSet<AgentId>,
    /// The container's command as one line of text. Lists such as `docker ps` show it.
    pub command: String,
    /// The client's labels.
    pub labels: Labels,
    pub amounts: Amounts,
    /// The GPUs that the client has named.
    pub gpus: Vec<String>,
    pub conditions: Conditions,
    /// The networks that the container joins, by name or id. They must belong to the owner. The core ignores Docker's
    /// built-in networks: `default`, `bridge`, `host` and `none`.
    pub networks: Vec<String>,
    /// The names of the volumes that the container mounts. If such a volume does not exist yet, the core records a new
    /// volume that belongs to the container's owner.
    pub volumes: Vec<String>,
    /// The names or ids of other containers of the same owner. The new container must run on the same agent as these
    /// containers. For example, `--volumes-from` and `--link` name such containers.
    pub beside: Vec<String>,
    pub ports: Vec<PortRequest>,
    /// The preferred agent. For a request from a container, this is that container's agent. For a build, it is the
    /// agent with the build cache.
    pub near: Option<AgentId>,
    pub auto_remove: bool,
    pub has_restart_policy: bool,
    /// Whether this placement is for an image build instead of a container. It then only sets resources aside. Send
    /// `Abandon` after the build to free them.
    pub is_build: bool,
}
