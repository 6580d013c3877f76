//! Demands: what a scheduler waits for. The master keeps freed room for them, and may ask others to give room back.

use crate::{
    AgentId, AgentInfo, ExecutorId, OfferId, Resources, Role, TaskId, agent::Unavailability, constraints::Constraint,
    host_list::lists_host, resources::Quantities,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The maximum number of demands of one framework.
pub const DEMANDS_MAX: usize = 256;
/// The longest id of a demand, in bytes.
pub const DEMAND_ID_BYTES_MAX: usize = 256;
/// The maximum number of tasks in a demand for a gang.
pub const GANG_TASKS_MAX: u32 = 100_000;

/// Equal tasks that a scheduler would launch now if it had room for them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Demand {
    /// The demand's id, unique within the framework. Explanations show it, so use a name such as `/shop/db` or
    /// `job 17`.
    pub id: String,
    /// The role of the tasks. The default is the framework's first role.
    pub role: Option<Role>,
    /// The resources that each task needs. The master does not keep ports for a demand.
    pub resources: Quantities,
    /// The resources of a task on each agent, for a gang whose tasks differ in size. `resources` is then the mean.
    pub resources_by_agent: BTreeMap<AgentId, Quantities>,
    /// How many tasks wait. The master ignores a demand with 0.
    pub count: u32,
    /// An agent must meet all constraints of one of these groups. If there are no groups, the role's offer constraints
    /// apply.
    pub constraints: Vec<Vec<Constraint>>,
    /// The only agents on which the tasks may run. An empty set allows all agents.
    pub agents: BTreeSet<AgentId>,
    /// The agents on which the tasks must not run.
    pub excluded_agents: BTreeSet<AgentId>,
    /// The maximum number of these tasks on one agent. The default is unlimited.
    pub per_agent: Option<u32>,
    /// Whether the tasks are a gang. The master then offers their room together.
    pub all_at_once: bool,
    /// Whether each task needs all CPUs, memory and GPUs of its agent, except [`OfferDetails::used_on_every_agent`].
    pub whole_agents: bool,
    /// The framework's own tasks whose room goes to this demand when they end. Set the demand before you kill them.
    pub replaces: Vec<TaskId>,
    /// The tasks' `max_completion_time`. With it, they may use room that another demand cannot use yet.
    pub time_limit: Option<Duration>,
    /// Reserves all matching agents for the framework during this time, whatever `resources` says. This needs the
    /// permission `operate`.
    pub period: Option<Unavailability>,
    /// Limits a period to the agents in this [host list](lists_host). The default is all agents.
    pub hosts: Option<String>,
    /// Whether the master offers the kept room before it is enough for the demand. This is for schedulers with their
    /// own backfill.
    pub offer_parts: bool,
    /// Whether the scheduler waits before it launches the tasks. The master then only keeps the places of ended tasks.
    pub delayed: bool,
    /// Whether these tasks are missing instances of a service. If so, `proffer status` reports when other frameworks
    /// hold their room.
    pub service: bool,
    /// The user in whose share the tasks count. The master ignores it unless the framework is a service of the cluster.
    pub owner: Option<String>,
}

impl Demand {
    /// A demand for `count` independent tasks, each with these resources, on any agents.
    #[must_use]
    pub fn new(id: impl Into<String>, resources: &Resources, count: usize) -> Self {
        Self {
            id: id.into(),
            role: None,
            resources: resources.quantities(),
            resources_by_agent: BTreeMap::new(),
            count: u32::try_from(count).unwrap_or(u32::MAX),
            constraints: Vec::new(),
            agents: BTreeSet::new(),
            excluded_agents: BTreeSet::new(),
            per_agent: None,
            all_at_once: false,
            whole_agents: false,
            replaces: Vec::new(),
            time_limit: None,
            period: None,
            hosts: None,
            offer_parts: false,
            delayed: false,
            service: false,
            owner: None,
        }
    }

    /// Makes the tasks a gang.
    #[must_use]
    pub fn all_at_once(self) -> Self {
        Self { all_at_once: true, ..self }
    }

    /// What each task needs on this agent.
    #[must_use]
    pub fn resources_on(&self, agent: &AgentId) -> &Quantities {
        self.resources_by_agent.get(agent).unwrap_or(&self.resources)
    }

    /// Whether the tasks may run on this agent. The agent's resources are not considered.
    #[must_use]
    pub fn admits(&self, id: &AgentId, agent: &AgentInfo) -> bool {
        let holds = |group: &Vec<Constraint>| group.iter().all(|constraint| constraint.admits(agent));
        (self.agents.is_empty() || self.agents.contains(id))
            && !self.excluded_agents.contains(id)
            && self.hosts.as_ref().is_none_or(|list| lists_host(list, &agent.hostname))
            && (self.constraints.is_empty() || self.constraints.iter().any(holds))
    }
}

/// The complete list of a framework's demands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SetDemands {
    /// Calls can overtake each other, so the master ignores a lower version than it has seen in this session.
    pub version: u64,
    /// The demands, the most important first.
    pub demands: Vec<Demand>,
    /// Whether the scheduler handles [`ReleaseRequest`]s.
    pub releases_tasks: bool,
}

/// The master asks a scheduler to end a task soon, because another framework waits for its room.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReleaseRequest {
    /// The task.
    pub task: TaskId,
    /// The master kills the task after this time. If it is `None`, the master never kills the task for this request.
    pub within: Option<Duration>,
}

impl ReleaseRequest {
    /// Creates a request.
    #[must_use]
    pub const fn new(task: TaskId, within: Option<Duration>) -> Self {
        Self { task, within }
    }
}

/// Further facts about an offer. Most offers have none.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct OfferDetails {
    /// The offer.
    pub offer: OfferId,
    /// The framework's custom executors on the agent. Further tasks need no resources for them.
    pub executors: Vec<ExecutorId>,
    /// The parts of the offer that the master has kept for this framework.
    pub kept: Vec<KeptRoom>,
    /// If it is set, tasks need a `max_completion_time` of at most this, because another demand waits for the room.
    pub time_limit: Option<Duration>,
    /// Conditions that keep some tasks away from the agent. The master rejects the tasks that they affect.
    pub conditions: Vec<crate::AgentCondition>,
    /// The resources that tasks of apps with an instance on every agent use on this agent. The rest counts as the whole
    /// agent.
    pub used_on_every_agent: Quantities,
}

impl OfferDetails {
    /// Creates empty details for an offer.
    #[must_use]
    pub const fn new(offer: OfferId) -> Self {
        Self {
            offer,
            executors: Vec::new(),
            kept: Vec::new(),
            time_limit: None,
            conditions: Vec::new(),
            used_on_every_agent: Quantities::NONE,
        }
    }

    /// Whether the details are empty.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.executors.is_empty()
            && self.kept.is_empty()
            && self.time_limit.is_none()
            && self.conditions.is_empty()
            && self.used_on_every_agent.is_empty()
    }
}

/// Room that the master has kept.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeptRoom {
    /// Why the master has kept the room.
    pub purpose: KeptFor,
    /// The kept amounts.
    pub resources: Quantities,
}

impl KeptRoom {
    /// Describes kept room.
    #[must_use]
    pub const fn new(purpose: KeptFor, resources: Quantities) -> Self {
        Self { purpose, resources }
    }
}

/// Why the master keeps room.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeptFor {
    /// The demand with this id waits for the room.
    Demand(String),
    /// This task has ended, and the master keeps its resources for a replacement.
    PlaceOf(TaskId),
}

impl KeptFor {
    /// The id of the demand, if the room is for one.
    #[must_use]
    pub fn demand(&self) -> Option<&str> {
        if let Self::Demand(id) = self { Some(id) } else { None }
    }

    /// The ended task, if the room is kept for its replacement.
    #[must_use]
    pub const fn task(&self) -> Option<&TaskId> {
        if let Self::PlaceOf(task) = self { Some(task) } else { None }
    }
}
