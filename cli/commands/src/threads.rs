//! How many threads a command gets: few if it only waits, and all cores if it works.

use std::io;
use tokio::runtime::{Builder, Runtime};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Threads {
    One,
    /// A second thread serves the connections of a command that prints a stream. A paused reader, such as `less`,
    /// blocks the main thread, and the master closes connections that answer no pings.
    ForConnections,
    /// For servers with one task that owns the state. Idle threads are woken for each message, and take time from the
    /// tasks on the same machine.
    HalfOfTheCores,
    AllCores,
}

impl Threads {
    pub fn runtime(self) -> io::Result<Runtime> {
        let mut builder = match self {
            Self::One => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        };
        match self {
            Self::ForConnections => {
                builder.worker_threads(1);
            }
            Self::HalfOfTheCores if std::env::var_os("TOKIO_WORKER_THREADS").is_none() => {
                builder.worker_threads(std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2)));
            }
            _ => {}
        }
        builder.enable_all().build()
    }
}
