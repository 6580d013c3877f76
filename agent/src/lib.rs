//! The agent: what runs on each machine. It links to the master, starts executors, and keeps the journal that makes
//! tasks outlive it. What it decides is decided in `agent_core`.
//!
//! ```text
//!   link (gRPC to the master)   executors::server (Unix socket)   executors::supervisor (processes)
//!            \                            |                             /
//!             +------------------> driver: core + journal <-----------+
//!                                         |
//!                         model (http, usage, sandbox, exec, gc)
//! ```

mod clock;
mod completed_tasks;
pub mod conditions;
mod driver;
mod event;
mod exec;
mod executors;
mod gc;
mod http;
pub mod journal;
mod link;
mod machine_files;
pub mod network;
pub mod options;
pub mod read_model;
pub mod resources;
mod sandbox;
mod start;
mod task_users;
mod usage;
mod volume_transfers;
pub mod work_directory;

pub use http::routes;
pub use options::{Isolation, Options};
pub use start::{AgentError, Running, check, run, start};
