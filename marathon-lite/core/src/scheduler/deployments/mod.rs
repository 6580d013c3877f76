//! Runs deployments, and stores their versions and results.

pub(crate) mod change;
pub(crate) mod deploy;
pub(crate) mod ended;
mod limit;
pub(crate) mod migrations;
mod notes;
mod promote;
mod removals;
pub(crate) mod take_back;
pub(crate) mod versions;
