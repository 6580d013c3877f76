//! The calls that a session makes, and the rules for which calls may be in flight together.

use crate::{Question, Ticket, reconcile::SentQueries};
use proto_types::{
    Epoch, Filters, FrameworkInfo, KillPolicy, OfferId, Role, TaskId,
    demand::SetDemands,
    scheduling::{Accept, Call, Wants},
    stored_state::Changes,
};

/// A call, with all the data that a retry needs.
#[derive(Debug, Clone)]
pub(crate) enum Outgoing {
    Accept { accept: Accept, weight: usize, sent: Option<Epoch> },
    Decline { offers: Vec<OfferId>, filters: Filters },
    Kill { tasks: Vec<TaskId>, policy: KillPolicy },
    Revive(Vec<Role>),
    Suppress(Vec<Role>),
    SetDemands(SetDemands),
    UpdateFramework { framework: Box<FrameworkInfo>, wants: Wants },
    Ask { ticket: Ticket, question: Question },
    Teardown,
    Acknowledge(Vec<(TaskId, u64)>),
    Reconcile(SentQueries),
    WriteState { version: u64, changes: Changes },
    KeepAlive,
}

/// A class of calls that have the same result in any order. Calls of the same kind may therefore be in flight together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Accept, Decline and `SetDemands`.
    ///
    /// An Accept and a Decline never refer to the same offer, so their order does not matter. Each list of demands has
    /// a version number, so the master can tell which list is the latest.
    OffersAndDemands,
    Kills,
    /// Changes of running tasks. Their order does not matter, because they are numbered and the highest number wins.
    Controls,
    /// Messages to executors. The SDK does not promise that such messages arrive in order.
    Messages,
    /// Calls that only read, and change nothing in the master.
    Questions,
    /// Calls whose order matters. The session only sends such a call when all earlier queued calls are answered. Later
    /// queued calls, even other `Alone` calls, wait until this call is answered.
    Alone,
}

impl Outgoing {
    pub(crate) const fn name(&self) -> &'static str {
        match self {
            Self::Accept { .. } => "Accept",
            Self::Decline { .. } => "Decline",
            Self::Kill { .. } => "Kill",
            Self::Revive(_) => "Revive",
            Self::Suppress(_) => "Suppress",
            Self::SetDemands { .. } => "SetDemands",
            Self::UpdateFramework { .. } => "UpdateFramework",
            Self::Ask { .. } => "Ask",
            Self::Teardown => "Teardown",
            Self::Acknowledge(_) => "Acknowledge",
            Self::Reconcile(_) => "Reconcile",
            Self::WriteState { .. } => "WriteState",
            Self::KeepAlive => "KeepAlive",
        }
    }

    pub(crate) const fn ticket(&self) -> Option<Ticket> {
        match self {
            Self::Ask { ticket, .. } => Some(*ticket),
            _ => None,
        }
    }

    /// The call's kind, which decides which other calls may be in flight at the same time. Returns `None` for the calls
    /// that the session makes by itself, because their order does not matter.
    pub(crate) const fn kind(&self) -> Option<Kind> {
        Some(match self {
            Self::Accept { .. } | Self::Decline { .. } | Self::SetDemands(_) => Kind::OffersAndDemands,
            Self::Kill { .. } => Kind::Kills,
            Self::Ask { question: Question::ControlTask { .. }, .. } => Kind::Controls,
            Self::Ask { question: Question::Message { .. }, .. } => Kind::Messages,
            Self::Ask { question: Question::Explain(_) | Question::Stored, .. } => Kind::Questions,
            Self::Ask { .. } | Self::Revive(_) | Self::Suppress(_) | Self::UpdateFramework { .. } | Self::Teardown => {
                Kind::Alone
            }
            Self::Acknowledge(_) | Self::Reconcile(_) | Self::WriteState { .. } | Self::KeepAlive => return None,
        })
    }

    pub(crate) fn to_call(&self) -> Call {
        match self {
            Self::Accept { accept, .. } => Call::Accept(accept.clone()),
            Self::Decline { offers, filters } => Call::Decline { offers: offers.clone(), filters: *filters },
            Self::Kill { tasks, policy } => Call::Kill { tasks: tasks.clone(), policy: *policy },
            Self::Revive(roles) => Call::Revive(roles.clone()),
            Self::Suppress(roles) => Call::Suppress(roles.clone()),
            Self::SetDemands(demands) => Call::SetDemands(demands.clone()),
            Self::UpdateFramework { framework, wants } => {
                Call::UpdateFramework { framework: framework.clone(), wants: wants.clone() }
            }
            Self::Ask { question, .. } => question.to_call(),
            Self::Teardown => Call::Teardown,
            Self::Acknowledge(acknowledgements) => Call::Acknowledge(acknowledgements.clone()),
            Self::Reconcile(queries) => queries.call(),
            Self::WriteState { version, changes } => Call::WriteState { version: *version, changes: changes.clone() },
            Self::KeepAlive => Call::KeepAlive,
        }
    }
}
