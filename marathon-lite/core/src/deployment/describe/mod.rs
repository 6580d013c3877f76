//! Describes deployments, as JSON and in words.

pub(crate) mod difference;
pub(crate) mod outline;
pub(crate) mod render;
