//! Tasks: their descriptions, containers, health checks, kill policies and status updates.

pub mod container;
pub mod control;
pub mod health;
pub(crate) mod image;
pub mod ipc;
pub(crate) mod kill;
pub mod limits;
pub(crate) mod login;
pub mod metering;
pub(crate) mod options;
pub mod output;
pub mod reported_output;
mod secret_file;
pub mod status;
pub mod successors;
pub mod task;
pub(crate) mod task_format;
pub mod termination;
pub mod unix_id;
