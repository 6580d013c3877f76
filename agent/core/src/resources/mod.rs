//! Assigns exclusive cores and GPUs to tasks, and wipes persistent volumes.

pub(crate) mod cores;
mod gpus;
mod volumes;
