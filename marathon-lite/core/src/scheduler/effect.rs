//! The effects of marathon-lite's core, and its answers to commands.

use super::RequestId;
use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::{Deployment, DeploymentId},
    events::{Event, Record},
    health::Probe,
    instances::Instance,
    json::Refusal,
};
use access::Forbidden;
use durable_core::Action;
use proto_types::{
    AgentId, KillPolicy, OfferId, ReservationId, ReservationInfo, Role, TaskId, TaskStatus, demand::Demand,
    reconcile::Query, scheduling::Acceptance,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// An action that the driver carries out for the core.
#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    Accept(Acceptance),
    /// Ask the master to create or change a reservation. It answers with [`super::Input::Reservation`].
    Reserve(AgentId, Box<ReservationInfo>),
    /// Ask the master to release a reservation and delete its data. It answers with [`super::Input::Reservation`].
    Unreserve(AgentId, ReservationId),
    /// Ask the master which volumes exist. The driver must answer with [`super::Input::Volumes`].
    ListVolumes,
    /// Decline offers. The duration says how long the master should wait before it offers the same resources again.
    Decline(Vec<OfferId>, Duration),
    /// Kill a task with this policy.
    Kill(TaskId, KillPolicy),
    /// Acknowledge a status update.
    Acknowledge(TaskStatus),
    /// Ask the master to send no more offers.
    Suppress,
    /// Ask the master for offers again, including the resources that were declined.
    Revive,
    /// Replace the roles for which the framework gets offers.
    SetRoles(Vec<Role>),
    /// Tell the master what the launch queue waits for. The list replaces the previous one.
    SetDemands(Vec<Demand>),
    /// Ask the master for the states of these tasks. An empty list asks for all tasks.
    Reconcile(Vec<Query>),
    /// Ask the master for the free resources of all agents. The answer arrives as [`super::Input::FreeResources`]. If
    /// the call fails, the core gets no input about it.
    ListFreeResources {
        /// The time of this request. The answer repeats it, so that the core knows how old the answer is.
        asked: Timestamp,
        /// For each of these roles, the answer also says how many more resources the role's limit allows.
        roles: BTreeSet<Role>,
    },
    /// Ask the master for the CPU use of these apps' tasks. It answers with [`super::Input::CpuUsage`], or not at all.
    ListCpuUsage(proto_types::FrameworkId, Vec<PathId>),
    /// Repeat the health check with this index for an instance, until [`Self::StopProbes`].
    StartHealthProbe(TaskId, usize, Probe),
    /// Repeat an instance's readiness check until the instance is ready.
    StartReadinessProbe(TaskId, Probe),
    /// Stop all health and readiness checks of an instance.
    StopProbes(TaskId),
    Reply(RequestId, Result<Answer, Refused>),
    Publish(Event),
    /// Add an entry to the cluster's history.
    Record(Box<Record>),
}

#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// The command has started a deployment. A deployment that needs no steps has already finished when this answer is
    /// sent.
    Deployed {
        deployment: DeploymentId,
        /// The version that the root group has after this change. The root group contains all apps and pods.
        version: Timestamp,
        /// The app that the request has created, if any. As in Marathon, this definition lacks the ports that the core
        /// has assigned.
        created: Option<Arc<AppDefinition>>,
    },
    /// The deployment that a dry run has planned.
    Planned(Box<Deployment>),
    /// These instances are being killed.
    Killed(Vec<Arc<Instance>>),
    /// These volumes were created or changed.
    Volumes(Vec<proto_types::VolumeId>),
    Done,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Refused {
    /// The body of the request is invalid.
    Request(Refusal),
    /// The request refers to something that does not exist, such as an app or a task. The string is the error message.
    NotFound(String),
    /// The state of an object does not allow the request. For example, the object exists already.
    Conflict(String),
    /// The request cannot be carried out now, but a later retry may succeed. For example, marathon-lite is not
    /// connected to the master.
    Busy(String),
    /// The request asks for something impossible, such as a rollback to a version in which the group did not exist. The
    /// string is the error message.
    Argument(String),
    /// These deployments are changing the same apps or pods.
    Locked(Vec<DeploymentId>),
    /// The message says which limit is reached.
    TooManyDeployments(String),
    Forbidden(Forbidden),
}

impl From<Forbidden> for Refused {
    fn from(forbidden: Forbidden) -> Self {
        Self::Forbidden(forbidden)
    }
}

impl Action for Body {
    fn waits(&self) -> bool {
        match self {
            Self::Accept(_)
            | Self::Reserve(..)
            | Self::Unreserve(..)
            | Self::ListVolumes
            | Self::Kill(..)
            | Self::Acknowledge(_)
            // If the query overtook a launch, the master would answer that the task does not exist.
            | Self::Reconcile(_)
            // A launch lowers the count of its demand. If the lower count reached the master before the launch, the
            // master would stop holding back the resources that the launch needs.
            | Self::SetDemands(_)
            // A launch sets a filter on the resources that it leaves unused. A revive must reach the master after that
            // launch, or it would not clear the filter.
            | Self::Revive
            | Self::Suppress
            | Self::Reply(..)
            | Self::Publish(_)
            | Self::Record(_) => true,
            Self::Decline(..)
            | Self::SetRoles(_)
            | Self::ListFreeResources { .. }
            | Self::ListCpuUsage(..)
            | Self::StartHealthProbe(..)
            | Self::StartReadinessProbe(..)
            | Self::StopProbes(_) => false,
        }
    }
}
