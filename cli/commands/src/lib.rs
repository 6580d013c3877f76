//! The client commands of `proffer`.
//!
//! **Architecture invariant:** this crate depends on no server, so that the command line can be built without them.
//! Its public modules are those that the servers' commands use too, such as `proffer up` and `proffer demo`.

pub mod admin;
mod command;
pub mod docker;
mod dry_run;
pub mod inspect;
pub mod interrupts;
pub mod job;
pub mod lazy;
mod lookup;
pub mod master_option;
pub mod output;
pub mod security;
pub mod services;
mod task;
mod threads;
pub mod volume;

pub use command::{Command, run};
pub use lazy::Lazy;
pub use threads::Threads;

use proffer_client::exit::Usage;
use proffer_framework::{Error, Refusal, operator::OperatorError};

/// An error for something that was asked for wrongly.
pub fn usage(message: impl Into<String>) -> anyhow::Error {
    Usage(message.into()).into()
}

/// Whether this cause of a failure means that the command was used wrongly.
pub fn is_usage(cause: &(dyn std::error::Error + 'static)) -> bool {
    cause.is::<Usage>()
        || matches!(cause.downcast_ref(), Some(Error::Address { .. } | Error::Role(_) | Error::Unreachable { .. }))
        || matches!(cause.downcast_ref(), Some(OperatorError::Unreachable { .. }))
        || matches!(cause.downcast_ref(), Some(OperatorError::Refused(Refusal::Invalid { .. })))
        || cause.downcast_ref::<services::refusal::Refusal>().is_some_and(services::refusal::Refusal::is_usage)
        || cause.downcast_ref::<job::Refusal>().is_some_and(job::Refusal::is_misuse)
}
