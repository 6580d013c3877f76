//! The order in which the processes of a task are asked to end.

use crate::{Executor, task::is_job};
use proto_types::TaskId;

/// Processes and containers follow the same order. After the grace period, SIGKILL goes to all that is left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopOrder {
    /// The main program gets the signal first, so that it can end its own workers. The rest gets it after its end.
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
