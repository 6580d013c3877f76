//! Executors: where they connect, and their processes.

mod birth;
mod command;
mod escape;
mod limits;
pub(crate) mod machine;
mod outdated;
mod output;
pub(crate) mod process;
mod sandbox;
mod scope;
pub(crate) mod server;
pub(crate) mod socket;

pub(crate) use escape::Escape;
pub(crate) use limits::ExecutorLimits;
pub(crate) use sandbox::PREVIOUS;
pub(crate) use scope::Scope;
