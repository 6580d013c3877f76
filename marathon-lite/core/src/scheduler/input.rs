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

/// Identifies a request. The core's reply carries the same id.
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
    /// The store was restored from a backup, and an operator has now confirmed that. Run-once apps from the backup may
    /// start again.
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
    /// The master's description of the agents that have volumes in use. [`super::View::volume_agents_for`] selects
    /// these agents.
    ///
    /// The driver sends this before an edit. The core can then refuse the edit if a changed instance could no longer
    /// start on the agent that has its data.
    VolumeAgents(Box<Scenario>),
    /// The master has answered [`super::Body::ListFreeResources`].
    FreeResources {
        /// When the core asked the master.
        asked: Timestamp,
        /// The free resources, including those in offers.
        scenario: Box<Scenario>,
    },
    /// The master has answered [`super::Body::ListCpuUsage`]. Each value is a task's CPU use, where 1000 means one
    /// fully used CPU.
    CpuUsage(std::collections::BTreeMap<TaskId, u64>),
    /// The load balancers that the master knows, by name. The value is true if the load balancer is up and reaches
    /// marathon-lite, so that it can report its traffic.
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
        /// Whether to also release the instances' reservations and delete their volumes. If so, the kill does not wait
        /// for load balancers to take the instances out of service.
        wipe: bool,
        /// Whether to kill the instances without waiting for load balancers to take them out of service. With `scale`,
        /// this also cancels conflicting deployments.
        force: bool,
    },
    /// An instance is being killed, and a load balancer reports that it has no more connections to that instance.
    TakenOut {
        /// The id of the instance, or of one of its tasks.
        task: TaskId,
        /// The name of the load balancer.
        balancer: String,
        /// The total number of load balancers. Once this many have reported the instance, the core stops waiting for
        /// its connections to end.
        balancers: u32,
    },
    /// Cancel a deployment.
    EndDeployment {
        id: DeploymentId,
        /// Whether to start a new deployment that undoes the changes of the cancelled one. If this is false, the
        /// changes stay.
        revert: bool,
    },
    /// Let a deployment continue after it has started its canaries and paused. Canaries are the first instances of a
    /// new version, which run before the other instances are replaced.
    Promote(DeploymentId),
    /// A load balancer says how much traffic it sends to apps.
    ReportTraffic { balancer: String, apps: std::collections::BTreeMap<PathId, super::Traffic> },
    /// A load balancer reports that it could not serve the new versions of these apps, and why. The core holds back the
    /// rollout of such a version if the rollout is still in its trial period.
    ReportObjections { balancer: String, apps: std::collections::BTreeMap<PathId, super::Objection> },
    /// A load balancer reports that it does not route traffic to these apps in the way that their labels request. The
    /// string gives the reason, which the core shows as a warning.
    ReportUnserved { balancer: String, apps: std::collections::BTreeMap<PathId, String> },
    /// Move instances so that they are spread evenly over the agents. This applies to the app or pod at `path`, or to
    /// everything in the group at `path`. If `max_per_hour` is `None`, the rebalancing stops.
    Rebalance { path: PathId, max_per_hour: Option<std::num::NonZeroU32> },
    /// Change a persistent volume.
    Volume(super::VolumeCommand),
    /// Reset an app's launch delay, so that it is launched at once despite earlier failures.
    ResetDelay(PathId),
    /// A batch framework lists the versions of secrets and configuration files that its jobs still need, so that the
    /// core keeps these versions. The list replaces that framework's previous list.
    HoldSecrets { framework: String, holds: crate::secrets::Holds },
    /// Change a secret or configuration file, and deploy the apps and pods that use it.
    Secret { name: crate::secrets::Name, change: super::SecretChange, force: Force },
}

/// Says whether a change may cancel the unfinished deployments that conflict with it.
///
/// A deployment whose migration has failed can be cancelled with any of these values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Force {
    Never,
    /// The change cancels the conflicting deployments only if all of them are stuck because a new version of an app or
    /// pod fails.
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
        /// The version to return to. With `None`, an app or pod returns to the most recent earlier version that worked.
        /// A group always needs a version.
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
