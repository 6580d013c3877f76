//! One instance of an app.

use super::Condition;
use crate::app::{PathId, Timestamp};
use proto_types::{AgentId, Attributes, ReservationId, TaskId, TaskState};
use std::sync::Arc;

/// An instance of an app. What is here is stored before its task is launched, and outlives every leader.
#[derive(Debug, Clone, PartialEq)]
pub struct Instance {
    /// Its task's id, `<safe path of the app>.<uuid>`: the form of Marathon before 1.4, which clients cut at the last dot.
    pub id: TaskId,
    pub app: PathId,
    /// The `lastConfigChangeAt` of the app that it was launched from: tells old instances from new ones.
    pub config_version: Timestamp,
    /// The `version` of the app that it was launched from.
    pub version: Timestamp,
    pub agent: AgentId,
    pub host: String,
    /// The agent's attributes, for constraints.
    pub attributes: Arc<Attributes>,
    /// The agent's region and zone, where it has them.
    pub region: Option<String>,
    pub zone: Option<String>,
    /// Its ports on the agent, in the order of the app's ports.
    pub host_ports: Vec<u16>,
    /// Its own addresses, where it has any.
    pub ip_addresses: Vec<String>,
    pub condition: Condition,
    /// When it was launched.
    pub staged_at: Timestamp,
    pub started_at: Option<Timestamp>,
    /// Since when it is unreachable.
    pub unreachable_since: Option<Timestamp>,
    /// What each of the health checks of the app's version that it was launched from says, in their order: as many as
    /// there were checks. For a pod, those of its containers that have one.
    pub health: Vec<CheckHealth>,
    /// Whether it is ready for traffic; once it is, it stays so.
    pub readiness: Readiness,
    /// Whether it is to be killed, whatever it does: the kill is repeated until its end is told.
    pub goal_stopped: bool,
    /// Whether a drain of its agent asks it to go. It is not stored, because the master tells every new leader.
    pub on_draining_agent: bool,
    /// The reservation that it lives on, if it has data.
    pub reservation: Option<ReservationId>,
    /// Where it finds the volumes of its reservation, by their numbers. Empty: it does not mount that one.
    pub volumes: Vec<String>,
    /// The tasks of a pod's instance, one for each container; empty for an app's, whose only task has the instance's id.
    pub containers: Vec<ContainerTask>,
    /// Its task that failed after it had printed a permission error. The app's restarts store this once it has ended.
    pub denied_task: Option<TaskId>,
    /// The latest kill of one of its processes for lack of memory, which the instance has survived.
    pub oom_kill: Option<OomKill>,
}

/// The kernel has killed a process of a running task for lack of memory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OomKill {
    pub task: TaskId,
    /// When the executor noticed it.
    pub at: Timestamp,
    /// The executor's words, with the number of kills and the limit.
    pub message: String,
}

/// The task of one container of a pod's instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerTask {
    /// The container's name in the pod.
    pub name: String,
    /// Its task: see [`super::container_task_id`].
    pub task: TaskId,
    pub condition: Condition,
    pub started_at: Option<Timestamp>,
    /// What its health check says; none: there is none, or nothing yet.
    pub healthy: Option<bool>,
    /// The last words about it.
    pub message: String,
}

impl ContainerTask {
    /// One that is about to be launched.
    pub(crate) const fn new(name: String, task: TaskId) -> Self {
        Self { name, task, condition: Condition::Created, started_at: None, healthy: None, message: String::new() }
    }
}

/// What a health check says of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CheckHealth {
    /// Whether it is healthy; none: nobody knows yet.
    pub alive: Option<bool>,
    /// Failures in a row.
    pub consecutive_failures: u32,
    pub first_success: Option<Timestamp>,
    pub last_success: Option<Timestamp>,
    pub last_failure: Option<Timestamp>,
    pub last_failure_cause: Option<String>,
}

/// Whether an instance is ready for traffic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Readiness {
    pub ready: bool,
    /// The last answer, if the app wants it kept: status, content type, body.
    pub last_response: Option<(u16, String, String)>,
}

/// The last failure of an app: `lastTaskFailure`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskFailure {
    pub task: TaskId,
    pub state: TaskState,
    pub message: String,
    pub host: String,
    pub agent: Option<AgentId>,
    pub timestamp: Timestamp,
    /// From which version of the app.
    pub version: Timestamp,
}

impl Instance {
    /// One that is about to be launched: it has no ports, and nothing is known of it.
    #[must_use]
    pub fn new(id: TaskId, app: PathId, agent: AgentId, host: String, staged_at: Timestamp) -> Self {
        Self {
            id,
            app,
            config_version: staged_at,
            version: staged_at,
            agent,
            host,
            attributes: Arc::default(),
            region: None,
            zone: None,
            host_ports: Vec::new(),
            ip_addresses: Vec::new(),
            condition: Condition::Created,
            staged_at,
            started_at: None,
            unreachable_since: None,
            health: Vec::new(),
            readiness: Readiness::default(),
            goal_stopped: false,
            on_draining_agent: false,
            reservation: None,
            volumes: Vec::new(),
            containers: Vec::new(),
            denied_task: None,
            oom_kill: None,
        }
    }

    /// What its health checks say together: healthy if all say so, unhealthy if any does; none: there are none, or some
    /// have not spoken and none says that it is not.
    #[must_use]
    pub fn verdict(&self) -> Option<bool> {
        if self.is_unhealthy() {
            return Some(false);
        }
        (!self.health.is_empty() && self.is_healthy(self.health.len())).then_some(true)
    }

    /// Whether a deployment may rely on it: it runs, is healthy as far as there are checks, ready, and not about to go.
    #[must_use]
    pub fn serves(&self) -> bool {
        self.runs() && !self.goal_stopped && self.readiness.ready && self.is_healthy(self.health.len())
    }

    /// Whether it has yet to serve for the first time, so that it cannot take another one's place.
    #[must_use]
    pub fn has_yet_to_serve(&self) -> bool {
        let was_healthy = self.health.iter().all(|check| check.alive == Some(true) || check.first_success.is_some());
        let has_served = self.started_at.is_some() && self.readiness.ready && was_healthy;
        self.is_wanted() && !self.serves() && !has_served
    }

    /// Whether its program has started. In a pod, one container is enough.
    #[must_use]
    pub fn has_started(&self) -> bool {
        self.started_at.is_some() || self.containers.iter().any(|container| container.started_at.is_some())
    }

    /// Its tasks: that of an app's instance, or those of a pod's containers.
    pub fn tasks(&self) -> impl Iterator<Item = &TaskId> {
        let own = self.containers.is_empty().then_some(&self.id);
        own.into_iter().chain(self.containers.iter().map(|container| &container.task))
    }

    /// Whether it counts for what its app wants: it is or will be there, and is not about to go.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        self.condition.is_active() && !self.is_going()
    }

    /// Whether it has to move off a draining agent, and is not being stopped yet. While it is unreachable, its
    /// unreachable strategy decides instead.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        self.on_draining_agent && self.is_wanted() && !self.is_unreachable()
    }

    /// Whether it is being killed, by this scheduler or by somebody else. While it is drained it still serves.
    #[must_use]
    pub fn is_going(&self) -> bool {
        self.goal_stopped || self.condition == Condition::Task(TaskState::Killing)
    }

    #[must_use]
    pub const fn is_unreachable(&self) -> bool {
        matches!(self.condition, Condition::UnreachableInactive | Condition::Task(TaskState::Unreachable))
    }

    /// Whether so many health checks have spoken and say that it is healthy; without checks it always is.
    #[must_use]
    pub fn is_healthy(&self, checks: usize) -> bool {
        self.health.len() >= checks && self.health.iter().take(checks).all(|health| health.alive == Some(true))
    }

    /// Whether any health check says that it is not healthy.
    #[must_use]
    pub fn is_unhealthy(&self) -> bool {
        self.health.iter().any(|health| health.alive == Some(false))
    }

    #[must_use]
    pub fn runs(&self) -> bool {
        self.condition == Condition::Task(TaskState::Running)
    }
}
