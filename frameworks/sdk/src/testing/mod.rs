//! Test a scheduler without a cluster. This module needs the feature `testing`.
//!
//! A [`World`] runs your unchanged [`crate::Scheduler`] against the real logic of the master, the agent and the
//! executor. Only the network, the clock and the tasks' processes are simulated. A test needs no async runtime, and
//! gives the same result every time. `docs/frameworks/testing.md` has examples.

#[doc(hidden)]
pub mod cluster;
mod driver;
mod methods;
mod task;
mod world;

pub use task::{StartedTask, TaskEnd};
pub use world::World;
