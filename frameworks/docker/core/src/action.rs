//! The actions of the front's core, and its answers to commands.

use crate::{Container, Key, Network, RequestId, Volume};
use proto_types::{
    AgentId, Labels, OfferId, TaskId, TaskStatus, demand::Demand, reconcile::Query, scheduling::Acceptance,
    status::Reason, time::Wall,
};
use std::{sync::Arc, time::Duration};

#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    Accept(Acceptance),
    /// Decline these offers, and get no such offers for this time.
    Decline(Vec<OfferId>, Duration),
    Kill(TaskId),
    Acknowledge(Box<TaskStatus>),
    Suppress,
    Revive,
    SetDemands(Vec<Demand>),
    /// Ask what became of these tasks, or of all tasks if the list is empty.
    Reconcile(Vec<Query>),
    /// Stop the container with this id at the agent's engine. The core repeats the action until it sees the result.
    StopContainer(AgentId, String),
    /// Start the container with this id at the agent's engine. The core repeats the action until the container
    /// runs, or until [`crate::Command::StartAnswered`] reports success or has reported errors for too long.
    StartContainer(AgentId, String),
    /// Rename the container with this id at the agent's engine. The core repeats the action until it sees the result.
    RenameContainer {
        agent: AgentId,
        id: String,
        name: String,
    },
    /// Remove the container with `force`, and its anonymous volumes too. The core repeats the action until it sees the
    /// result.
    RemoveContainer(AgentId, String),
    /// Remove a container that a gone agent has left in this engine. Its anonymous volumes stay, because nobody has
    /// asked to remove them.
    RemoveLostContainer(AgentId, String),
    /// Tell the node executor whether this container was stopped against its owner's will. The core repeats the action
    /// until it sees the result.
    CorrectInterruption {
        agent: AgentId,
        key: Key,
        is_interrupted: bool,
    },
    /// Log the event, and record it in the history.
    Record(Box<Event>),
    Reply(RequestId, Result<Answer, Refusal>),
}

#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    Done,
    Placed(Box<Placed>),
    /// The container with its assigned GPUs, and its new labels. Both replace the fields of [`Placed`]. A node executor
    /// before 0.5 reports no GPUs.
    Assigned {
        container: Arc<Container>,
        labels: Labels,
    },
    Network(Arc<Network>),
    Volume(Arc<Volume>),
}

/// Where a new container goes, and what its agent's engine needs for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Placed {
    /// The container's record. It has one port for each [`crate::PortRequest`], in the same order.
    pub container: Arc<Container>,
    /// Labels that must overwrite those in the client's request. The container's record can be rebuilt from them.
    pub labels: Labels,
    /// Each reference in [`crate::Placement::networks`], with its network.
    pub networks: Vec<(String, Arc<Network>)>,
    pub volumes: Vec<Arc<Volume>>,
    /// Each reference in [`crate::Placement::beside`], with its container.
    pub beside: Vec<(String, Arc<Container>)>,
}

/// Why the core has refused a command. The text is the message for the client.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{0}")]
    Invalid(String),
    /// [`crate::Command::Place`] never gets this refusal, because Docker's clients would take it for a missing image.
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Conflict(String),
    #[error("Bind for 0.0.0.0:{0} failed: port is already allocated")]
    PortTaken(u16),
    /// No agent has enough free resources. `agent` is set if the container can only run on that one.
    #[error("{message}")]
    NoRoom { message: String, agent: Option<AgentId> },
    /// The master, an agent or an engine is away or slow. A retry can help.
    #[error("{0}")]
    Unavailable(String),
    /// The pool cannot serve the request until a user or an operator changes something.
    #[error("{0}")]
    Unsatisfiable(String),
}

/// Something that the front did to a container without being asked, or could not do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub id: String,
    pub at: Wall,
    /// `container_refused`, `container_adopted`, `container_renamed`, `container_stopped`, `container_removed` or
    /// `container_lost`.
    pub kind: &'static str,
    /// The container's name.
    pub container: String,
    pub agent: Option<AgentId>,
    pub owner: String,
    pub summary: String,
    pub is_failure: bool,
}

impl Refusal {
    /// The HTTP status that Docker's clients expect.
    #[must_use]
    pub const fn status(&self) -> u16 {
        match self {
            Self::Invalid(_) => 400,
            Self::NotFound(_) => 404,
            Self::Conflict(_) => 409,
            Self::PortTaken(_) => 500,
            Self::NoRoom { .. } | Self::Unavailable(_) | Self::Unsatisfiable(_) => 503,
        }
    }
}

impl durable_core::Action for Action {
    fn waits(&self) -> bool {
        match self {
            Self::Accept(_)
            | Self::Kill(_)
            | Self::StopContainer(..)
            | Self::StartContainer(..)
            | Self::RenameContainer { .. }
            | Self::RemoveContainer(..)
            | Self::RemoveLostContainer(..)
            | Self::CorrectInterruption { .. }
            | Self::Record(_)
            | Self::Reply(..) => true,
            // A demand must stay until the launch that uses its resources has been sent.
            Self::SetDemands(_) => true,
            // A new leader reconciles every claim, but the answer does not say that a drain has ended one.
            Self::Acknowledge(status) => status.reason == Some(Reason::AgentDraining),
            Self::Decline(..) | Self::Suppress | Self::Revive | Self::Reconcile(_) => false,
        }
    }
}
