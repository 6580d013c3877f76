//! The built-in executor: a process of its own that outlives its agent, and its launcher, which outlives it.
//!
//! ```text
//! agent <- link -> driver (one task owns executor_core) -> runtimes: prepare, start, adopt, signal, probe
//!                                                             |            |
//!                                                     process -> launcher  docker -> engine
//! ```

pub mod cgroup;
pub mod docker;
mod driver;
mod environment;
mod event;
pub mod exec;
pub mod fetch;
pub mod framed;
mod health;
pub mod host;
pub mod isolation;
pub mod layout;
mod options;
pub mod output;
mod process;
pub mod sandbox;
pub mod scripts;
mod start_failure;
pub mod volume_archive;

pub use driver::run;
pub use environment::program;
pub use executor_core::oom_cause;
pub use options::{DOCKER_CONFIG, DOCKER_SOCKET, Error, Options, PIDS_MAX, SECCOMP_CONFIG_DIR};
pub use process::launcher::{BuiltIn, Error as LauncherError, launcher};
pub use process::mounts::{COMMAND as MOUNTED, mounted};
