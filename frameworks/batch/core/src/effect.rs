//! The effects of the core, and its replies to clients.

use crate::{Event, RequestId};
use batch_api::JobId;
use durable_core::Action;
use proto_types::{KillPolicy, OfferId, TaskId, TaskStatus, demand::Demand, reconcile::Query, scheduling::Acceptance};
use std::{sync::Arc, time::Duration};

#[derive(Debug, Clone, PartialEq)]
pub enum Body {
    Accept {
        /// The accepted offers and their launches, for each agent.
        acceptances: Vec<Acceptance>,
        all_or_nothing: bool,
    },
    /// Decline offers. The duration says how long the master should wait before it offers the same resources again.
    Decline(Vec<OfferId>, Duration),
    Kill(Vec<TaskId>, KillPolicy),
    /// Send a change of a running task to the built-in executor of its agent.
    Control(proto_types::AgentId, batch_api::TaskControl),
    Acknowledge(TaskStatus),
    /// Tell the master which resources the waiting jobs need.
    SetDemands(Vec<Demand>),
    /// Ask for no more offers.
    Suppress,
    /// Ask for offers again, including those that were declined.
    Revive,
    /// Ask the master for the states of these tasks. An empty list asks about all tasks.
    Reconcile(Vec<Query>),
    /// Add an event to the history.
    Record(Box<Event>),
    /// Make one attempt to send a mail. The core sends no other mail until it gets the result in
    /// [`crate::Input::Mailed`].
    Mail {
        message: Arc<crate::MailMessage>,
        /// Whether an earlier attempt to send this mail has failed. Attempts before the last failover do not count.
        is_retry: bool,
    },
    /// Tell the operator that the core has dropped a mail that was never delivered.
    MailLost {
        subject: String,
        why: crate::MailLoss,
    },
    Reply(RequestId, Result<Answer, Refused>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Submitted(JobId),
    /// The command has succeeded, and this is the number of things that it has changed.
    ///
    /// A command for a job's elements counts the elements, and a command for agents counts the agents. A change of a
    /// whole job, or of the policy, counts as 1. The number is 0 if the policy is unchanged, as in a dry run.
    Done(u32),
}

/// Why a command was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// A value in the request is not allowed.
    #[error("{field}: {message}")]
    Invalid {
        field: String,
        /// Says what is wrong, and which values are allowed.
        message: String,
    },
    #[error("there is no job {0}; ended jobs are forgotten after a while")]
    NotFound(JobId),
    /// The current state of the job or the cluster does not allow the command.
    #[error("{0}")]
    Conflict(String),
    /// The command has changed nothing, and may succeed in a moment.
    #[error("{0}")]
    Busy(String),
    /// The caller lacks a permission. The message begins with the same words as Slurm's message for this error.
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
            | Self::Mail { .. }
            | Self::MailLost { .. }
            | Self::Reply(..) => true,
            Self::Decline(..) | Self::Suppress | Self::Revive => false,
        }
    }

    /// Only acknowledgements may be delayed.
    ///
    /// When an element of a job ends, the driver can therefore wait a moment, and store that end in the same commit as
    /// the next launch. When a whole job ends, the core also emits [`Body::Record`]. That action cannot be delayed, so
    /// the driver stores the job's end at once.
    fn is_deferrable(&self) -> bool {
        matches!(self, Self::Acknowledge(_))
    }
}
