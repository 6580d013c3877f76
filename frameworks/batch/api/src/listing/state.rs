//! States of jobs and the reasons for them, in Slurm's words.

use crate::{End, Outcome};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The state of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Pending,
    /// It has its agents.
    Running,
    /// It keeps its agents, but its processes are paused.
    Suspended,
    /// Its tasks are being stopped.
    Completing,
    Ended(Outcome),
}

impl State {
    /// The states of jobs that have not ended.
    pub const LIVE: [Self; 4] = [Self::Pending, Self::Running, Self::Suspended, Self::Completing];

    pub fn all() -> impl Iterator<Item = Self> {
        Self::LIVE.into_iter().chain(Outcome::ALL.map(Self::Ended))
    }

    /// The long name, such as `PENDING`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::Running => "RUNNING",
            Self::Suspended => "SUSPENDED",
            Self::Completing => "COMPLETING",
            Self::Ended(outcome) => outcome.name(),
        }
    }

    /// The short name, such as `PD`.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Pending => "PD",
            Self::Running => "R",
            Self::Suspended => "S",
            Self::Completing => "CG",
            Self::Ended(Outcome::Preempted) => "PR",
            Self::Ended(Outcome::Completed) => "CD",
            Self::Ended(Outcome::Cancelled) => "CA",
            Self::Ended(Outcome::NodeFail) => "NF",
            Self::Ended(Outcome::Timeout) => "TO",
            Self::Ended(Outcome::OutOfMemory) => "OOM",
            Self::Ended(Outcome::Failed) => "F",
        }
    }
}

/// Why a job waits or has failed. The names of the variants are Slurm's, and the commands print them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum Reason {
    JobHeldUser,
    /// An administrator holds it, or the whole queue is held after a restore.
    JobHeldAdmin,
    /// It waits for another job.
    Dependency,
    /// A dependency can no longer be met.
    DependencyNeverSatisfied,
    /// It waits for its start time, its schedule or a retry.
    BeginTime,
    /// Its array runs as many elements as it may.
    JobArrayTaskLimit,
    /// It would not fit even if all agents were empty.
    PartitionConfig,
    /// It needs agents on which it would not end before their maintenance.
    ReqNodeNotAvail,
    /// It needs agents that are in a reservation of others before it would end.
    ReqNodeReserved,
    /// It needs agents that are out of service.
    UnavailableNodes,
    /// Its reservation has not begun, or is not for its user.
    Reservation,
    /// Its reservation has ended or was removed.
    ReservationDeleted,
    PartitionDown,
    PartitionInactive,
    PartitionTimeLimit,
    /// Its account no longer exists, or no longer has its user.
    InvalidAccount,
    InvalidQOS,
    /// Its account may not use its partition.
    AccountNotAllowed,
    /// Its account may not use its QOS.
    QOSNotAllowed,
    Licenses,
    AssocMaxJobsLimit,
    AssocGrpJobsLimit,
    AssocGrpCpuLimit,
    AssocGrpGRES,
    AssocMaxWallDurationPerJobLimit,
    AssocMaxSubmitJobLimit,
    AssocGrpSubmitJobsLimit,
    QOSMaxJobsPerUserLimit,
    QOSGrpJobsLimit,
    QOSMaxCpuPerUserLimit,
    QOSGrpCpuLimit,
    QOSMaxGRESPerUser,
    QOSGrpGRES,
    QOSMaxWallDurationPerJobLimit,
    QOSMaxSubmitJobPerUserLimit,
    QOSGrpSubmitJobsLimit,
    AssocGrpMemLimit,
    AssocMaxCpuPerJobLimit,
    AssocMaxMemPerJob,
    AssocMaxGRESPerJob,
    AssocMaxNodePerJobLimit,
    QOSGrpMemLimit,
    QOSMaxMemoryPerUser,
    QOSMaxCpuPerJobLimit,
    QOSMaxMemoryPerJob,
    QOSMaxGRESPerJob,
    QOSMaxNodePerJobLimit,
    PartitionNodeLimit,
    /// Another job of its partition goes first.
    Priority,
    /// It waits for free resources.
    Resources,
    /// It exited with an error.
    NonZeroExitCode,
    /// It failed without an exit code.
    JobLaunchFailure,
    TimeLimit,
    OutOfMemory,
    /// Its agent was lost.
    NodeDown,
    /// There is no reason, or one that only a later release knows.
    #[serde(other)]
    None,
}

impl Reason {
    #[must_use]
    pub const fn is_hold(self) -> bool {
        matches!(self, Self::JobHeldUser | Self::JobHeldAdmin)
    }

    /// The text that Slurm's commands print.
    #[must_use]
    pub fn text(self) -> String {
        match self {
            Self::ReqNodeNotAvail => "ReqNodeNotAvail, Reserved for maintenance".to_owned(),
            Self::ReqNodeReserved => "ReqNodeNotAvail, May be reserved for other job".to_owned(),
            Self::UnavailableNodes => "ReqNodeNotAvail, UnavailableNodes".to_owned(),
            other => format!("{other:?}"),
        }
    }

    pub const fn of_end(end: &End) -> Self {
        match end.outcome {
            Outcome::Completed | Outcome::Cancelled | Outcome::Preempted => Self::None,
            Outcome::NodeFail => Self::NodeDown,
            Outcome::Timeout => Self::TimeLimit,
            Outcome::OutOfMemory => Self::OutOfMemory,
            Outcome::Failed if end.exit_code.is_some() => Self::NonZeroExitCode,
            Outcome::Failed => Self::JobLaunchFailure,
        }
    }
}
