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
    /// Decline offers, and ask the master not to offer their resources again for this time.
    Decline(Vec<OfferId>, Duration),
    Kill(Vec<TaskId>, KillPolicy),
    /// Send a change of a running task to the built-in executor of its agent.
    Control(proto_types::AgentId, batch_api::TaskControl),
    Acknowledge(TaskStatus),
    /// Tell the master what the framework waits for.
    SetDemands(Vec<Demand>),
    /// Ask for no more offers.
    Suppress,
    /// Ask for offers again, including those that were declined.
    Revive,
    /// Ask the master for the states of these tasks. An empty list asks about all tasks.
    Reconcile(Vec<Query>),
    /// Add an event to the history.
    Record(Box<Event>),
    /// Try once to send a mail. No other mail is sent until [`crate::Input::Mailed`] has the result.
    Mail {
        message: Arc<crate::MailMessage>,
        /// Whether this leader has tried it before.
        is_retry: bool,
    },
    /// Tell the operator that a mail is given up.
    MailLost {
        subject: String,
        why: crate::MailLoss,
    },
    Reply(RequestId, Result<Answer, Refused>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Submitted(JobId),
    /// The number of affected elements or agents, or 1 for a change of a whole job or the policy.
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
    /// The caller lacks a permission. The message begins with Slurm's words.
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

    /// Acknowledgements may wait, so that the end of an element is stored in one commit with the next launch. The end
    /// of a whole job is stored at once, because it comes with an event.
    fn is_deferrable(&self) -> bool {
        matches!(self, Self::Acknowledge(_))
    }
}
