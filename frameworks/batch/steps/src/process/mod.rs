//! Settings of a job's processes: GPUs, inherited limits and variables, and out-of-memory kills.

pub(crate) mod child;
pub(crate) mod gpus;
pub mod inherited;
pub(crate) mod oom;
