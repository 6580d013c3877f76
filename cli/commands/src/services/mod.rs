//! Services: the commands that speak to marathon-lite.

mod additions;
pub(crate) mod app;
pub(crate) mod apply;
pub(crate) mod certificates;
pub mod client;
pub mod deployment;
mod diff;
mod explanations;
mod fields;
pub(crate) mod group;
pub(crate) mod ids;
mod lists;
pub(crate) mod pod;
pub(crate) mod rebalance;
pub mod refusal;
pub(crate) mod secrets;
pub(crate) mod users;
mod versions;
