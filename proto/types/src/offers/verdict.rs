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
    /// The reason as text for users. It includes the relevant numbers, such as the needed and the available amounts.
    pub message: String,
    /// The resources that were left for the rejected task on its agent.
    ///
    /// Only a [`RejectionKind::Conflict`] can have this value. The master sets it if the task needs more resources than
    /// are left, or more than its role may use.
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
    /// The task was rejected only because another task of the request was rejected.
    ///
    /// This happens in two cases. Either the request is all-or-nothing, or this task is a
    /// [successor](crate::successors) that was to run after the rejected task.
    GangAborted,
    /// The request was meant for an earlier leader, and that leader may or may not have carried it out. To find out,
    /// reconcile the request's tasks, which asks the master for their states.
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
