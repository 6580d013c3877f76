//! Benchmarks of how fast tasks start.

pub(crate) mod arrays;
pub(crate) mod docker;
pub(crate) mod latency;
pub(crate) mod process;
mod queue;
pub(crate) mod site_arrays;
