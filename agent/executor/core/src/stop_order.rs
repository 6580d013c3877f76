//! The order in which the processes of a task are asked to end.

use crate::{Executor, task::is_job};
use proto_types::TaskId;

/// The order applies to processes and to containers. After the grace period, all remaining processes get SIGKILL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopOrder {
    /// The main process gets the signal first, so that it can stop its own workers. The others get it after the main
    /// process has exited.
    MainFirst,
    /// All processes get the signal together, as in Slurm.
    Together,
}

impl Executor {
    #[must_use]
    pub fn stop_order(&self, id: &TaskId) -> StopOrder {
        match self.launch_of(id) {
            Some(launch) if is_job(&launch.task) => StopOrder::Together,
            _ => StopOrder::MainFirst,
        }
    }
}
