//! The types that describe how simulated tasks start and end.

use crate::TaskInfo;
use executor_core::Exit;
use proto_types::{TaskStatus, reported_output::TaskOutput};
use std::sync::Arc;

/// A task that an agent has started.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StartedTask {
    /// The task's description, as its executor received it.
    pub info: Arc<TaskInfo>,
    /// The hostname of the task's agent.
    pub hostname: String,
}

/// How a task's process ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskEnd {
    pub(super) exit: Exit,
    output: TaskOutput,
    data: Vec<u8>,
}

impl TaskEnd {
    /// The process exits with this code. The task is FINISHED if the code is 0, and FAILED otherwise.
    #[must_use]
    pub fn exit_code(code: i32) -> Self {
        Self::new(Exit::Code(code))
    }

    /// This signal ends the process.
    #[must_use]
    pub fn signal(signal: i32) -> Self {
        Self::new(Exit::Signal(signal))
    }

    /// The kernel kills the process for lack of memory.
    #[must_use]
    pub fn out_of_memory() -> Self {
        Self::new(Exit::OutOfMemory("the task exceeded its memory limit".to_owned()))
    }

    /// Sets the task's standard output. The scheduler gets the output if the task was built with
    /// [`crate::TaskBuilder::report_output`].
    #[must_use]
    pub fn stdout(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.output.stdout = bytes.into();
        self
    }

    /// Sets the task's standard error. The scheduler gets the output if the task was built with
    /// [`crate::TaskBuilder::report_output`].
    #[must_use]
    pub fn stderr(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.output.stderr = bytes.into();
        self
    }

    /// Sets the `data` field of the task's terminal update, as a custom executor can.
    #[must_use]
    pub fn data(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.data = bytes.into();
        self
    }

    /// Adds the output and the data to the task's terminal update. The agent drops the output if the task has not
    /// requested it.
    pub(super) fn add_to(self, status: &mut TaskStatus) {
        status.set_output(&self.output);
        status.data = self.data;
    }

    fn new(exit: Exit) -> Self {
        Self { exit, output: TaskOutput::default(), data: Vec::new() }
    }
}
