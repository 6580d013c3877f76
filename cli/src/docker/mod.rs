//! The commands that talk to the Docker front.

pub(crate) mod api;
pub(crate) mod connect;
