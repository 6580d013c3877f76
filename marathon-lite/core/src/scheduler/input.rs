//! What marathon-lite reacts to.

use crate::{
    app::{PathId, Timestamp},
    deployment::DeploymentId,
    health::{ProbeResult, ReadinessResponse},
    reservations::{ReservationOutcome, VolumeList},
};
use access::Identity;
use durable_core::dry_run::Scenario;
use proto_types::{AgentId, ReservationId, SchedulerEvent, TaskId};
use serde_json::Value;
use std::sync::Arc;

/// Names a request until it is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A client that needs no credential wants something; it is answered with [`super::Body::Reply`].
    Command {
        request: RequestId,
        command: Command,
    },
    /// The same from a client whose permissions count.
    CommandOf {
        caller: Arc<Identity>,
        request: RequestId,
        command: Command,
    },
    Scheduler(SchedulerEvent),
    /// An operator has seen the report about a restore.
    ConfirmRestore,
    /// The master answered about the reservation of instances with data.
    Reservation {
        agent: AgentId,
        reservation: ReservationId,
        outcome: ReservationOutcome,
    },
    /// The answer to [`super::Body::ListVolumes`]. None: the master gave none.
    Volumes(Option<VolumeList>),
    /// A health check of an instance was answered.
    Health {
        instance: TaskId,
        /// Which of the app's health checks.
        check: usize,
        result: ProbeResult,
    },
    /// A readiness check of an instance was answered: HTTP status, content type and body; or why there is no answer.
    Readiness {
        instance: TaskId,
        response: ReadinessResponse,
    },
    /// The master's description of the agents that [`super::View::volume_agents_for`] has named.
    VolumeAgents(Box<Scenario>),
    /// The master has answered [`super::Body::ListFreeResources`].
    FreeResources {
        /// When it was asked.
        asked: Timestamp,
        /// The free resources, including those in offers.
        scenario: Box<Scenario>,
    },
    /// The master has answered [`super::Body::ListCpuUsage`]: the busy processors of each task, in thousandths.
    CpuUsage(std::collections::BTreeMap<TaskId, u64>),
    /// The load balancers that the master lists, and whether each of them can report its traffic.
    Balancers(std::collections::BTreeMap<String, bool>),
    /// Time passes; several times a second.
    Tick,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Change what is wanted.
    Edit {
        edit: Edit,
        force: Force,
        /// Only say what would be done.
        dry_run: bool,
    },
    /// Kill instances, of one app or of several.
    KillInstances {
        instances: Vec<TaskId>,
        /// Whether the apps want so many fewer afterwards.
        scale: bool,
        /// Whether their data and reservations go too. Then they are not drained.
        wipe: bool,
        /// Cancel deployments that are in the way, and do not wait for load balancers either.
        force: bool,
    },
    /// A load balancer has taken an instance out of use that is being killed: nobody uses it any more.
    TakenOut {
        /// Which, or one of its tasks.
        task: TaskId,
        /// Which load balancer says so.
        balancer: String,
        /// How many have to say so.
        balancers: u32,
    },
    /// End a deployment: with `revert` by another one back, else leaving everything as it is.
    EndDeployment {
        id: DeploymentId,
        /// Whether what it changed is changed back.
        revert: bool,
    },
    /// Let the canaries of a deployment go on that wait for it.
    Promote(DeploymentId),
    /// A load balancer says how much traffic it sends to apps.
    ReportTraffic { balancer: String, apps: std::collections::BTreeMap<PathId, super::Traffic> },
    /// A load balancer names the unfinished releases that it could not serve.
    ReportObjections { balancer: String, apps: std::collections::BTreeMap<PathId, super::Objection> },
    /// Why a load balancer does not serve these apps as they ask.
    ReportUnserved { balancer: String, apps: std::collections::BTreeMap<PathId, String> },
    /// Spread the apps and pods at or below a path evenly. Without a limit: stop doing that.
    Rebalance { path: PathId, max_per_hour: Option<std::num::NonZeroU32> },
    /// Change a persistent volume.
    Volume(super::VolumeCommand),
    /// Launch an app again at once, whatever failed before.
    ResetDelay(PathId),
    /// A framework names all versions of secrets and configuration files that its jobs need.
    HoldSecrets { framework: String, holds: crate::secrets::Holds },
    /// Change a secret or configuration file, and deploy its users.
    Secret { name: crate::secrets::Name, change: super::SecretChange, force: Force },
}

/// Whether a change cancels the deployments that are in its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Force {
    Never,
    /// Only if each of them waits for a release that does not work.
    IfFailing,
    Always,
}

impl From<bool> for Force {
    fn from(is_forced: bool) -> Self {
        if is_forced { Self::Always } else { Self::Never }
    }
}

/// A change of what is wanted. Bodies are JSON as clients send it.
#[derive(Debug, Clone, PartialEq)]
pub enum Edit {
    /// `POST /v2/apps`.
    CreateApp(Value),
    /// `PUT` and `PATCH /v2/apps/{id}`.
    UpdateApp {
        id: PathId,
        body: Value,
        /// Whether fields that are not named stay as they are.
        partial: bool,
        /// Whether it is made if it is not there.
        create: bool,
    },
    /// `PUT` and `PATCH /v2/apps`.
    UpdateApps {
        /// The body, an array.
        body: Value,
        /// Whether fields that are not named stay as they are.
        partial: bool,
        /// Whether those are made that are not there.
        create: bool,
    },
    /// `DELETE /v2/apps/{id}`.
    DeleteApp(PathId),
    /// `POST /v2/apps/{id}/restart`.
    RestartApp(PathId),
    /// `POST /v2/groups[/{id}]`.
    CreateGroup {
        /// Below which.
        id: PathId,
        body: Value,
    },
    /// `PUT /v2/groups[/{id}]`.
    UpdateGroup { id: PathId, body: Value },
    /// `DELETE /v2/groups[/{id}]`.
    DeleteGroup(PathId),
    /// `POST /v2/pods`.
    CreatePod(Value),
    /// `PUT /v2/pods/{id}`.
    UpdatePod { id: PathId, body: Value },
    /// `DELETE /v2/pods/{id}`.
    DeletePod(PathId),
    /// `POST /v2/rollback/{id}`, for an app, a pod or a group.
    RollBack {
        id: PathId,
        /// None: undo the last release of the app or pod.
        version: Option<Timestamp>,
    },
    /// `PUT /v2/apply`: the `apps`, `groups` and `pods` of the body become what it says, all at once.
    Apply(Value),
}

impl Edit {
    /// The JSON that the client has sent.
    #[must_use]
    pub const fn body(&self) -> Option<&Value> {
        match self {
            Self::CreateApp(body)
            | Self::CreatePod(body)
            | Self::Apply(body)
            | Self::UpdateApp { body, .. }
            | Self::UpdateApps { body, .. }
            | Self::CreateGroup { body, .. }
            | Self::UpdateGroup { body, .. }
            | Self::UpdatePod { body, .. } => Some(body),
            Self::DeleteApp(_)
            | Self::RestartApp(_)
            | Self::DeleteGroup(_)
            | Self::DeletePod(_)
            | Self::RollBack { .. } => None,
        }
    }
}
