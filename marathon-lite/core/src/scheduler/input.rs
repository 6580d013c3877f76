//! The inputs of marathon-lite's core.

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

/// Identifies a request until the core has answered it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// A command whose permissions are not checked. The core answers with [`super::Body::Reply`].
    Command {
        request: RequestId,
        command: Command,
    },
    /// A command that the core checks against the permissions of its caller.
    CommandOf {
        caller: Arc<Identity>,
        request: RequestId,
        command: Command,
    },
    Scheduler(SchedulerEvent),
    /// An operator has confirmed the report about a restore from a backup.
    ConfirmRestore,
    /// The master has answered [`super::Body::Reserve`] or [`super::Body::Unreserve`].
    Reservation {
        agent: AgentId,
        reservation: ReservationId,
        outcome: ReservationOutcome,
    },
    /// The result of [`super::Body::ListVolumes`]. There is no list if the call has failed.
    Volumes(Option<VolumeList>),
    /// A health check of an instance has a result.
    Health {
        instance: TaskId,
        /// The index of the check among the app's health checks.
        check: usize,
        result: ProbeResult,
    },
    /// A readiness check of an instance has got a response, or has failed.
    Readiness {
        instance: TaskId,
        response: ReadinessResponse,
    },
    /// The master's description of the agents that [`super::View::volume_agents_for`] has named.
    VolumeAgents(Box<Scenario>),
    /// The master has answered [`super::Body::ListFreeResources`].
    FreeResources {
        /// When the core asked the master.
        asked: Timestamp,
        /// The free resources, including those in offers.
        scenario: Box<Scenario>,
    },
    /// The master has answered [`super::Body::ListCpuUsage`]: the busy processors of each task, in thousandths.
    CpuUsage(std::collections::BTreeMap<TaskId, u64>),
    /// The load balancers that the master lists, and whether each of them can report its traffic.
    Balancers(std::collections::BTreeMap<String, bool>),
    /// The driver sends this several times a second, so that the core can act on deadlines.
    Tick,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Change the definitions of apps, pods or groups.
    Edit {
        edit: Edit,
        force: Force,
        /// Whether the core only returns the plan, and changes nothing.
        dry_run: bool,
    },
    /// Kill instances, of one app or of several.
    KillInstances {
        instances: Vec<TaskId>,
        /// Whether the apps are scaled down, so that the instances are not replaced.
        scale: bool,
        /// Whether the instances give up their volumes and reservations. Such instances are not drained.
        wipe: bool,
        /// Whether conflicting deployments are cancelled, and the kill does not wait for load balancers.
        force: bool,
    },
    /// A load balancer has drained an instance that is being killed, so it has no more connections to it.
    TakenOut {
        /// The id of the instance, or of one of its tasks.
        task: TaskId,
        /// The name of the load balancer.
        balancer: String,
        /// The number of load balancers that must report this before the instance is killed.
        balancers: u32,
    },
    /// Cancel a deployment.
    EndDeployment {
        id: DeploymentId,
        /// Whether a new deployment reverts its changes. Otherwise they stay.
        revert: bool,
    },
    /// Promote the canaries of a deployment that wait for promotion.
    Promote(DeploymentId),
    /// A load balancer says how much traffic it sends to apps.
    ReportTraffic { balancer: String, apps: std::collections::BTreeMap<PathId, super::Traffic> },
    /// A load balancer names the unfinished releases that it could not serve.
    ReportObjections { balancer: String, apps: std::collections::BTreeMap<PathId, super::Objection> },
    /// A load balancer says why it does not serve these apps as their labels ask.
    ReportUnserved { balancer: String, apps: std::collections::BTreeMap<PathId, String> },
    /// Spread the apps and pods at or below a path evenly. A command without a limit stops the rebalancing.
    Rebalance { path: PathId, max_per_hour: Option<std::num::NonZeroU32> },
    /// Change a persistent volume.
    Volume(super::VolumeCommand),
    /// Reset an app's launch delay, so that it is launched at once despite earlier failures.
    ResetDelay(PathId),
    /// A framework names all versions of secrets and configuration files that its jobs need.
    HoldSecrets { framework: String, holds: crate::secrets::Holds },
    /// Change a secret or configuration file, and deploy the apps and pods that use it.
    Secret { name: crate::secrets::Name, change: super::SecretChange, force: Force },
}

/// Whether a change cancels the deployments that are in its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Force {
    Never,
    /// The change cancels them only if each of them waits for a release that does not work.
    IfFailing,
    Always,
}

impl From<bool> for Force {
    fn from(is_forced: bool) -> Self {
        if is_forced { Self::Always } else { Self::Never }
    }
}

/// A change of the definitions. Each body is the JSON that the client has sent.
#[derive(Debug, Clone, PartialEq)]
pub enum Edit {
    /// `POST /v2/apps`.
    CreateApp(Value),
    /// `PUT` and `PATCH /v2/apps/{id}`.
    UpdateApp {
        id: PathId,
        body: Value,
        /// Whether the fields that the body leaves out keep their values.
        partial: bool,
        /// Whether the app is created if it does not exist.
        create: bool,
    },
    /// `PUT` and `PATCH /v2/apps`.
    UpdateApps {
        /// An array of app definitions.
        body: Value,
        /// Whether the fields that the body leaves out keep their values.
        partial: bool,
        /// Whether the apps that do not exist are created.
        create: bool,
    },
    /// `DELETE /v2/apps/{id}`.
    DeleteApp(PathId),
    /// `POST /v2/apps/{id}/restart`.
    RestartApp(PathId),
    /// `POST /v2/groups[/{id}]`.
    CreateGroup {
        /// The group against which a relative id in the body is resolved.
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
        /// Without a version, the rollback undoes the last release of the app or pod.
        version: Option<Timestamp>,
    },
    /// `PUT /v2/apply`: one deployment makes apps, groups and pods match the definitions in the body.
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
