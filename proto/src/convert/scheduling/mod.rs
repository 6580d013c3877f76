//! The conversation between a master and a scheduler.

mod accept;
mod calls;
mod events;
mod left_out;
mod replies;
mod startable;
mod subscribe;

pub use accept::check_launch;
pub use calls::{CallRequest, Request};
pub use left_out::{CallResponse, LeftOut};
pub use replies::Unexpected;
