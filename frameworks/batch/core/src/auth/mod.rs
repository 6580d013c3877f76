//! Identifies callers, and decides which jobs they may see and change.

pub(crate) mod caller;
pub(crate) mod permissions;
pub(crate) mod users;
