//! Reads the file in which the executor shows a task's time limit and preemption.

use batch_api::TaskControl;
use proto_types::old_forms;
use std::path::Path;

pub(crate) fn is_preempted(sandbox: &Path) -> bool {
    preemption_signal(sandbox).is_some()
}

/// The signal that the agents send to all processes of the job, if it is being preempted.
pub(crate) fn preemption_signal(sandbox: &Path) -> Option<i32> {
    Some(read(sandbox)?.preemption?.signal)
}

pub(crate) fn read(sandbox: &Path) -> Option<TaskControl> {
    old_forms::parse_control(&std::fs::read(sandbox.join(TaskControl::FILE)).ok()?)
}
