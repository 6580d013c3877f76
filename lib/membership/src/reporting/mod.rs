//! Reports a server's status, audit log and events to the leading master.

pub(crate) mod actions;
pub(crate) mod announce;
pub(crate) mod audit;
pub(crate) mod events;
