//! Stores the operator's policy, and applies it to jobs.

pub(crate) mod admit;
mod apply;
mod effect;
mod partitions;

pub use partitions::AgentPartitions;
