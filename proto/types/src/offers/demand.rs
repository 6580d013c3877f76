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
    /// The amounts that each task needs. Ports are not included, so the master does not hold any ports back for the
    /// tasks.
    pub resources: Quantities,
    /// For each listed agent, the resources that one task needs there.
    ///
    /// Set this only with `all_at_once`, if the size of a task depends on its agent. Then set `resources` to the
    /// average size of a task.
    pub resources_by_agent: BTreeMap<AgentId, Quantities>,
    /// The number of waiting tasks. The master ignores a demand whose count is 0.
    pub count: u32,
    /// Groups of constraints. An agent is suitable if it meets all constraints of at least one group.
    ///
    /// If this is empty, the master uses the groups in the framework's [`crate::constraints::OfferConstraints`] for the
    /// role.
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
    /// Whether each task needs all CPUs, memory and GPUs of its agent.
    ///
    /// The exception is apps that run one instance on every agent. Their instances may stay, and the task gets the
    /// rest. See [`OfferDetails::used_on_every_agent`].
    pub whole_agents: bool,
    /// Running tasks of this framework that the waiting tasks replace. When a listed task ends, the master holds that
    /// task's resources back for this demand. Send the demand before you kill the listed tasks.
    pub replaces: Vec<TaskId>,
    /// The time limit (`max_completion_time`) with which the scheduler will launch the tasks.
    ///
    /// The master may be holding resources back for another demand that cannot start yet. It lends such resources to
    /// tasks with a time limit, if these tasks will end before the other demand can start.
    pub time_limit: Option<Duration>,
    /// If this is set, the demand reserves whole agents for the framework during this period. The master then ignores
    /// `resources`.
    ///
    /// The demand reserves every agent that [`Self::admits`] accepts. Only a framework with the permission `operate`
    /// may set a period.
    pub period: Option<Unavailability>,
    /// The agents that `period` reserves, as a [host list](lists_host) such as `n[01-16]`. The default is all agents.
    /// Set this only together with `period`.
    pub hosts: Option<String>,
    /// Whether the master offers the resources that it has collected for this demand before they are enough. The
    /// scheduler can then run smaller tasks on them while it waits.
    pub offer_parts: bool,
    /// Whether the scheduler is delaying the launch of these tasks on purpose.
    ///
    /// The master then does not collect free resources for the demand. However, it still holds back the resources of
    /// ended tasks that these tasks will replace.
    pub delayed: bool,
    /// Whether the waiting tasks are instances that a service lacks.
    ///
    /// Within the framework's fair share, such a demand comes before other demands. Also, `proffer status` reports a
    /// problem if other frameworks are using the resources that the tasks need.
    pub service: bool,
    /// The user for whom the tasks will run. The master counts the tasks in that user's share of the role.
    ///
    /// The master only trusts this field if the framework is one of the cluster's own servers, such as the batch
    /// framework. It ignores the field for other frameworks.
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

/// A request from the master to a scheduler: end this task soon, because another framework is waiting for its
/// resources.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReleaseRequest {
    /// The task.
    pub task: TaskId,
    /// The time that the scheduler has to end the task. After that, the master kills the task. With `None`, the master
    /// only asks, and does not kill the task.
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
    /// If this is set, the master only lends the offered resources, because another demand is waiting for them. Each
    /// task on this offer then needs a `max_completion_time` of at most this duration.
    pub time_limit: Option<Duration>,
    /// Faults of the agent's machine that keep some tasks off the agent. The master rejects a task that one of these
    /// faults affects.
    pub conditions: Vec<crate::AgentCondition>,
    /// The resources on this agent that belong to apps with one instance on every agent, such as a log collector. A
    /// task that needs the whole agent gets all resources except these.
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
