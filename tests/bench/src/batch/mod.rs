//! Benchmarks of the batch framework.

pub(crate) mod accounting;
pub(crate) mod jobs;
pub(crate) mod slurm;
