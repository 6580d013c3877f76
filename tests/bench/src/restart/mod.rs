//! Benchmarks that restart an agent while its tasks run.

pub(crate) mod agent;
pub(crate) mod large_agent;
