//! The master's verdict on each task of an Accept, and the reasons for rejections.

use crate::{Resources, TaskId};

/// Why the master has rejected an operation. No part of the operation was carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// The kind of rejection, on which programs can branch.
    pub kind: RejectionKind,
    /// The invalid field, as a path such as `operations[0].launch.tasks[2].resources`. It is empty if no field is at
    /// fault.
    pub field: String,
    /// The reason with its numbers, as text for users.
    pub message: String,
    /// The agent's free resources. This is only set if the operation was rejected for lack of free resources.
    pub free: Option<Resources>,
}

/// The kinds of rejection. Each kind tells the caller what to do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum RejectionKind {
    /// The request is invalid, so a retry gets the same answer.
    Invalid,
    /// The offer was never made, is already used, has expired, or was rescinded. Wait for another offer.
    OfferGone,
    /// The request needs more resources than the offers have, or than are free on the agent. Ask for less, or wait.
    Conflict,
    /// The agent is not connected. Wait for another offer.
    AgentGone,
    /// The task was rejected because another part of the request was rejected. Either the request is all-or-nothing, or
    /// this task was to run after a rejected task as its successor.
    GangAborted,
    /// The request dates from an earlier leader's term, and may or may not have been carried out. Reconcile the
    /// request's tasks to find out.
    OutcomeUnknown,
    /// The principal may not do this.
    Unauthorized,
}

/// The verdict on one task of a launch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskVerdict {
    /// The task.
    pub task: TaskId,
    /// `Ok` if the task was accepted, and otherwise the reason for its rejection.
    pub result: Result<(), Rejection>,
}
