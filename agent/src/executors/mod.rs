//! Executors: where they connect, and their processes.

mod cgroups;
mod cluster_variables;
mod command;
mod environment;
mod limits;
mod output;
mod pre_exec;
pub(crate) mod process;
mod sandbox;
pub(crate) mod server;
pub(crate) mod socket;
pub(crate) mod supervisor;
mod systemd_scope;
mod task_sandboxes;

pub(crate) use cgroups::ExecutorCgroups;
pub(crate) use cluster_variables::ClusterVariables;
pub(crate) use environment::executor_environment;
pub(crate) use limits::ExecutorLimits;
pub(crate) use sandbox::PREVIOUS;
pub(crate) use systemd_scope::Scope;
