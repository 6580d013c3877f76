//! Applies status updates, check results and agent changes to instances.

pub(crate) mod agent;
pub(crate) mod checks;
pub(crate) mod containers;
pub(crate) mod duplicates;
pub(crate) mod recently_ended;
pub(crate) mod step;
pub(crate) mod unreachable;
pub(crate) mod update;
