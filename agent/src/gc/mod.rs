//! Garbage collection of sandboxes and containers.

pub(crate) mod containers;
pub(crate) mod sandboxes;
