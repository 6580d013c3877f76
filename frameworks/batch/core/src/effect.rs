//! What the framework does.

use crate::{Event, RequestId};
use batch_api::JobId;
use durable_core::Action;
use proto_types::{KillPolicy, OfferId, TaskId, TaskStatus, demand::Demand, reconcile::Query, scheduling::Acceptance};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    Accept {
        /// How, agent by agent.
        acceptances: Vec<Acceptance>,
        all_or_nothing: bool,
    },
    /// Refuse offers for so long.
    Decline(Vec<OfferId>, Duration),
    Kill(Vec<TaskId>, KillPolicy),
    /// Send this to the built-in executor of an agent.
    Control(proto_types::AgentId, batch_api::TaskControl),
    Acknowledge(TaskStatus),
    /// Tell the master what the framework waits for.
    SetDemands(Vec<Demand>),
    Suppress,
    /// Offers are wanted, also of what was refused.
    Revive,
    /// Ask what became of tasks; of none: of all.
    Reconcile(Vec<Query>),
    Record(Box<Event>),
    Mail(Box<crate::MailMessage>),
    Reply(RequestId, Result<Answer, Refused>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Submitted(JobId),
    Done(u32),
}

/// Why nothing was done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// What was sent is wrong.
    #[error("{field}: {message}")]
    Invalid {
        field: String,
        /// What is wrong, and what would be right.
        message: String,
    },
    #[error("there is no job {0}; ended jobs are forgotten after a while")]
    NotFound(JobId),
    /// It cannot be done with this job as it is.
    #[error("{0}")]
    Conflict(String),
    /// It may be possible in a moment.
    #[error("{0}")]
    Busy(String),
    /// The caller may not do it. The first words are Slurm's.
    #[error("Access/permission denied: {0}")]
    Forbidden(String),
}

impl Action for Body {
    fn waits(&self) -> bool {
        match self {
            Self::Accept { .. }
            | Self::Kill(..)
            | Self::Control(..)
            | Self::Acknowledge(_)
            | Self::SetDemands(_)
            | Self::Reconcile(_)
            | Self::Record(_)
            | Self::Mail(_)
            | Self::Reply(..) => true,
            Self::Decline(..) | Self::Suppress | Self::Revive => false,
        }
    }

    /// The end of an element is stored with the launch that takes its place. The end of a job comes with a record, which
    /// is not deferred.
    fn is_deferrable(&self) -> bool {
        matches!(self, Self::Acknowledge(_))
    }
}
