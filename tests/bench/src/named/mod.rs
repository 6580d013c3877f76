//! Benchmarks of named frameworks.

pub(crate) mod standby;
pub(crate) mod stored_state;
