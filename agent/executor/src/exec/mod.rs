//! `proffer exec` and `proffer cp`: runs commands in running tasks, and copies files in and out.
//!
//! ```text
//! agent ── supervisor ── worker, with the task's cgroups, namespaces and user      processes, and copies for containers
//! agent ── engine ────── command in the container, and a cleaner beside the agent
//! ```
//!
//! Supervisor and cleaner are this program, outside the task. They end all that an exec session has started when their socket to
//! the agent closes, so also when the agent is killed. Executors take no part, so their version does not matter.

mod client;
mod container;
mod engine_copy;
mod enter;
mod error;
mod process;
mod request;
mod supervisor;
mod terminal;

pub use container::start_in_container;
pub use error::Error;
pub use process::start_in_process;
pub use proto_types::exec::{CHUNK_BYTES, INPUT_BYTES_AHEAD};
pub use supervisor::run;
pub use terminal::Window;

use futures::stream::BoxStream;
use proffer_proto::v1::{ExecCommand, exec_output::Output};
use std::pin::Pin;
use tokio::io::AsyncWrite;

/// The first argument of the program that supervises an exec session.
pub const COMMAND: &str = "visit";

/// The exit codes of shells for a command that cannot be run, and for one that is not found.
const NOT_RUNNABLE: u8 = 126;
const NOT_FOUND: u8 = 127;

const NOT_RUNNING: &str = "the task is not running";

/// What a worker writes, and at last its exit code or why it failed.
pub type Outputs = BoxStream<'static, Result<Output, Error>>;

pub struct ExecSession {
    pub input: Pin<Box<dyn AsyncWrite + Send>>,
    /// Dropping this ends the worker and all that it has started.
    pub outputs: Outputs,
    pub window: Option<Window>,
}

/// The value of TERM for a command that has a terminal.
fn terminal_type(command: &ExecCommand) -> Option<&str> {
    command.terminal.map(|_| if command.terminal_type.is_empty() { "xterm" } else { &command.terminal_type })
}
