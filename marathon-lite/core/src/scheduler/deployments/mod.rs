//! Runs deployments, and stores their versions and results.

pub(crate) mod dependencies;
pub(crate) mod deploy;
pub(crate) mod ended;
mod limit;
mod promote;
pub(crate) mod versions;
