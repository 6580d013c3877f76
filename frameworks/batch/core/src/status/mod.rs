//! Describes jobs to users: their details, reasons for waiting, events and problems.

pub(crate) mod events;
mod gpu_model;
pub(crate) mod jobs;
pub(crate) mod pending_reason;
pub(crate) mod policy_reason;
pub(crate) mod problems;
pub(crate) mod progress;
pub(crate) mod statistics;
mod summary;
