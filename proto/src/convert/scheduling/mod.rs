//! Converts the messages between a master and a scheduler.

mod accept;
mod argument_limits;
mod calls;
mod events;
pub(crate) mod explanation;
mod malformed;
pub(crate) mod reconcile;
mod replies;
pub(crate) mod stored_state;
mod subscribe;

pub use accept::check_launch;
pub use calls::{CallRequest, Request};
pub use malformed::{CallResponse, LeftOut};
pub use replies::Unexpected;
