//! Keeps the instances of each app running, and reacts to their changes.

pub(crate) mod agent_drain;
pub(crate) mod converge;
pub(crate) mod images;
pub(crate) mod run_once;
pub(crate) mod status_updates;
pub(crate) mod transitions;
mod unreachable;
