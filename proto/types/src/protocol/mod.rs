//! The messages between masters, agents, executors and schedulers, as validated values.

pub mod capabilities;
pub mod exec;
pub mod executor_messages;
mod explanation;
pub mod files;
pub mod link;
pub mod reconcile;
mod refusal;
pub mod refusal_code;
pub(crate) mod scheduler_event;
pub mod scheduling;
pub mod stored_state;
pub mod weight;
