//! The built-in executor: a process of its own that outlives its agent, and its launcher, which outlives it.
//!
//! ```text
//! agent <- link -> driver (one task owns executor_core) -> works: prepare, start, adopt, signal, probe
//!                                                             |            |
//!                                                   processes -> launcher  docker -> engine
//! ```

pub mod archive;
pub mod beneath;
mod cgroup;
mod descendants;
mod descriptors;
pub mod directories;
pub mod docker;
mod driver;
mod environment;
pub mod fetch;
pub mod gpus;
mod guard;
mod handover;
mod hearing;
mod ipc;
pub mod isolation;
pub mod kept;
pub mod kernel;
mod launcher;
pub mod layout;
mod link;
mod mounted;
mod oom_watch;
mod options;
pub mod parts;
mod probe;
mod processes;
pub mod rlimits;
mod rotation;
mod sandbox;
mod secret_files;
pub mod trees;
pub mod umask;
pub mod users;
pub mod visit;
mod works;

pub use driver::run;
pub use executor_core::oom_cause;
pub use launcher::{Error as LauncherError, launcher};
pub use mounted::{COMMAND as MOUNTED, mounted};
pub use options::{DOCKER_CONFIG, DOCKER_SOCKET, Error, Options, PIDS_MAX, PIDS_MAX_DEFAULT, SECCOMP_CONFIG_DIR};

/// Names who does TLS for this process: the choice is made once, here, and a second one changes nothing.
fn tls() {
    let _ = rustls::crypto::ring::default_provider().install_default();
}
