//! The agent: what runs on each machine. It links to the master, starts executors, and keeps the journal that makes
//! tasks outlive it. What it decides is decided in `agent_core`.
//!
//! ```text
//!   link (gRPC to the master)   executors::server (Unix socket)   executors::machine (processes)
//!            \                            |                             /
//!             +------------------> driver: core + journal <-----------+
//!                                         |
//!                         model (HTTP, metrics, usage, files, gc)
//! ```

mod allowance;
mod console;
mod container_gc;
pub mod cores;
mod cpu_shares;
pub mod detect;
mod disk_watch;
mod driver;
mod executor_files;
mod executors;
mod files;
mod gone;
pub mod gpus;
mod http;
mod joining;
pub mod journal;
mod link;
mod metrics;
mod missing_limits;
pub mod model;
pub mod options;
mod origin;
mod outbox;
mod output;
mod past;
mod sandbox_gc;
mod start;
mod terminal;
mod terms;
mod usage;
pub mod work_directory;

pub use http::routes;
pub use options::{Isolation, Options};
pub use start::{AgentError, Running, run, start};
