//! Reads the file in which the executor shows a task's time limit and preemption.

use batch_api::TaskControl;
use proto_types::old_forms;
use std::path::Path;

pub(crate) fn is_preempted(sandbox: &Path) -> bool {
    read(sandbox).is_some_and(|control| control.preemption.is_some())
}

pub(crate) fn read(sandbox: &Path) -> Option<TaskControl> {
    old_forms::parse_control(&std::fs::read(sandbox.join(TaskControl::FILE)).ok()?)
}
