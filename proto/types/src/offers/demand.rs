//! Demands. With a demand, a scheduler tells the master about tasks that are waiting for resources. The master holds
//! back resources for these tasks as the resources become free, and may ask other frameworks to give resources back.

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
/// The maximum number of tasks in a demand for a gang, whose tasks must all start together.
pub const GANG_TASKS_MAX: u32 = 100_000;

/// A number of equal tasks that a scheduler would launch now if it were offered enough resources.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Demand {
    /// The demand's id, unique within the framework. Users see the id when they ask why work is waiting, so choose a
    /// readable name such as `/shop/db` or `job 17`.
    pub id: String,
    /// The role of the tasks. The default is the framework's first role.
    pub role: Option<Role>,
    /// The resources that each task needs. The master never holds ports back for a demand.
    pub resources: Quantities,
    /// The resources that one task needs on each agent. Set this if the tasks must start together and their size
    /// differs from agent to agent. `resources` is then the average size of a task.
    pub resources_by_agent: BTreeMap<AgentId, Quantities>,
    /// The number of waiting tasks. The master ignores a demand whose count is 0.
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
    /// Whether the tasks are a gang, which means that they must all start together. The master then offers the
    /// resources for all of the tasks at once.
    pub all_at_once: bool,
    /// Whether each task needs all CPUs, memory and GPUs of its agent. Only the resources in
    /// [`OfferDetails::used_on_every_agent`] may be in use by other tasks.
    pub whole_agents: bool,
    /// Running tasks of this framework that the waiting tasks replace. When a listed task ends, the master holds that
    /// task's resources back for this demand. Send the demand before you kill the listed tasks.
    pub replaces: Vec<TaskId>,
    /// The `max_completion_time` of the tasks. With a time limit, the tasks may borrow resources that the master holds
    /// back for another demand, until that demand can use them.
    pub time_limit: Option<Duration>,
    /// Reserves all matching agents for the framework during this period, whatever `resources` says. The framework's
    /// principal needs the permission `operate`.
    pub period: Option<Unavailability>,
    /// Limits the reservation in `period` to the agents in this [host list](lists_host). The default is all agents.
    pub hosts: Option<String>,
    /// Whether the master offers the held-back resources even while they are too few for the demand. The scheduler can
    /// then run smaller tasks on them in the meantime (backfill).
    pub offer_parts: bool,
    /// Whether the scheduler is delaying these tasks on purpose. The master then collects no resources for the demand.
    /// It only keeps holding back the resources of ended tasks for their replacements.
    pub delayed: bool,
    /// Whether these tasks are missing instances of a service. If so, `proffer status` reports a problem when other
    /// frameworks hold the resources that the tasks need.
    pub service: bool,
    /// The user whose fair share the tasks count against. The master ignores this field unless the framework is one of
    /// the cluster's own services.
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

    /// Makes the tasks a gang, so that they must all start together.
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
    /// The version of this list. Calls can overtake each other, so the master ignores the list if it has already seen a
    /// higher version in the same session.
    pub version: u64,
    /// The demands, the most important first.
    pub demands: Vec<Demand>,
    /// Whether the scheduler handles [`ReleaseRequest`]s.
    pub releases_tasks: bool,
}

/// The master's request that a scheduler end a task soon, because another framework waits for the task's resources.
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
    /// The framework's custom executors that already run on the agent. A new task for one of these executors does not
    /// need additional resources for the executor.
    pub executors: Vec<ExecutorId>,
    /// The parts of the offered resources that the master has held back for this framework.
    pub kept: Vec<KeptRoom>,
    /// If this is set, each task on this offer needs a `max_completion_time` of at most this duration. The master sets
    /// the limit when another demand is waiting for the same resources.
    pub time_limit: Option<Duration>,
    /// Faults of the agent's machine that keep some tasks off the agent. The master rejects a task that one of these
    /// faults affects.
    pub conditions: Vec<crate::AgentCondition>,
    /// Some apps run one instance on every agent. These are the resources that such instances use on this agent. A task
    /// that needs a whole agent gets everything except these resources.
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

/// Resources that the master has held back for one framework, instead of offering them to other frameworks.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeptRoom {
    /// What the master has held the resources back for.
    pub purpose: KeptFor,
    /// The amounts that the master has held back.
    pub resources: Quantities,
}

impl KeptRoom {
    /// Creates a description of resources that were held back for `purpose`.
    #[must_use]
    pub const fn new(purpose: KeptFor, resources: Quantities) -> Self {
        Self { purpose, resources }
    }
}

/// Why the master holds resources back for a framework.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeptFor {
    /// The demand with this id waits for the resources.
    Demand(String),
    /// This task has ended, and the master holds the task's resources back for a replacement task.
    PlaceOf(TaskId),
}

impl KeptFor {
    /// The id of the demand, if the resources are held back for a demand.
    #[must_use]
    pub fn demand(&self) -> Option<&str> {
        if let Self::Demand(id) = self { Some(id) } else { None }
    }

    /// The id of the ended task, if the resources are held back for that task's replacement.
    #[must_use]
    pub const fn task(&self) -> Option<&TaskId> {
        if let Self::PlaceOf(task) = self { Some(task) } else { None }
    }
}
