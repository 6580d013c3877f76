//! What marathon-lite does.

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

#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    Accept(Acceptance),
    /// Have the master make or change a reservation; it is answered with [`super::Input::Reservation`].
    Reserve(AgentId, Box<ReservationInfo>),
    /// Give a reservation back, with its data; it is answered with [`super::Input::Reservation`].
    Unreserve(AgentId, ReservationId),
    /// Ask the master which volumes exist. It must be answered with [`super::Input::Volumes`].
    ListVolumes,
    /// Refuse offers for so long.
    Decline(Vec<OfferId>, Duration),
    /// Kill a task, so.
    Kill(TaskId, KillPolicy),
    /// An update was taken in.
    Acknowledge(TaskStatus),
    /// No offers are wanted.
    Suppress,
    /// Offers are wanted, also of what was refused.
    Revive,
    /// Offers are wanted for these roles from now on, and for no others.
    SetRoles(Vec<Role>),
    /// Tell the master what the launch queue waits for. The list replaces the one before.
    SetDemands(Vec<Demand>),
    /// Ask what became of tasks; of none: of all.
    Reconcile(Vec<Query>),
    /// Ask the master for the free resources of all agents. It answers with [`super::Input::FreeResources`], or not at all.
    ListFreeResources {
        /// The current time.
        asked: Timestamp,
        /// The roles whose limits matter.
        roles: BTreeSet<Role>,
    },
    /// Ask the master for the CPU use of these apps' tasks. It answers with [`super::Input::CpuUsage`], or not at all.
    ListCpuUsage(proto_types::FrameworkId, Vec<PathId>),
    /// Ask an instance again and again, until told to stop.
    StartHealthProbe(TaskId, usize, Probe),
    /// As long as it is not ready.
    StartReadinessProbe(TaskId, Probe),
    /// Ask it no more, with any check.
    StopProbes(TaskId),
    Reply(RequestId, Result<Answer, Refused>),
    Publish(Event),
    /// Add an entry to the cluster's history.
    Record(Box<Record>),
}

#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// A deployment was begun; or there was nothing to do, and it is over already.
    Deployed {
        deployment: DeploymentId,
        /// The version of the root that it leads to.
        version: Timestamp,
        /// The app as it was sent, before ports were assigned, where one was made.
        created: Option<Arc<AppDefinition>>,
    },
    /// What would be done.
    Planned(Box<Deployment>),
    /// These are being killed.
    Killed(Vec<Arc<Instance>>),
    /// These volumes were created or changed.
    Volumes(Vec<proto_types::VolumeId>),
    Done,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Refused {
    /// What was sent is wrong.
    Request(Refusal),
    /// It is not there: the message says what.
    NotFound(String),
    /// It is there already: the message says what.
    Conflict(String),
    /// The state does not allow the request now, but will change by itself.
    Busy(String),
    /// The request cannot be carried out. The message says why.
    Argument(String),
    /// These deployments are in the way.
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
            // Asked before its launch left, an instance would be said not to exist.
            | Self::Reconcile(_)
            // A lower count must not overtake the launch that uses the kept room.
            | Self::SetDemands(_)
            // A revive must also clear the filter of the launch before it.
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
