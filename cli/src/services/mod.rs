//! Services: the commands that speak to marathon-lite.

pub(crate) mod app;
pub(crate) mod apply;
pub(crate) mod client;
mod crash_loops;
pub(crate) mod deployment;
mod difference;
mod explained;
mod fields;
pub(crate) mod group;
mod lists;
mod path;
pub(crate) mod pod;
mod progress;
pub(crate) mod refusal;
mod versions;
pub(crate) mod waiting;
