//! The description of a task that an executor must start.

use crate::TaskInfo;
use proto_types::executor_messages;
use std::{path::PathBuf, sync::Arc};

/// One task to start. The environment variables in the task's command name the GPUs that the task may use.
///
/// This struct will never get new fields, so executors and their tests can construct and destructure it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskLaunch {
    /// The task's description.
    pub task: Arc<TaskInfo>,
    /// The task's sandbox directory, which contains the task's volumes. The directory is owned by the executor's Unix
    /// user.
    pub sandbox: PathBuf,
    /// The Unix user to run the task as, unless the task's command names another user.
    pub user: Option<String>,
    /// Whether an earlier run of this executor already received the task. If so, adopt the task's running process, or
    /// report the task as failed. Never start the task again.
    pub adopt: bool,
}

impl From<executor_messages::TaskLaunch> for TaskLaunch {
    fn from(launch: executor_messages::TaskLaunch) -> Self {
        let executor_messages::TaskLaunch { task, sandbox, user, adopt, gpus: _ } = launch;
        Self { task: Arc::new(TaskInfo::from_typed(Arc::unwrap_or_clone(task))), sandbox, user, adopt }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::GpuDevice;

    #[test]
    fn programs_that_name_all_fields_compile() {
        let task = Arc::new(crate::task("t").cpus(1).command(["true"]).build().unwrap());
        let sandbox = PathBuf::from("/sandbox");
        let gpus = vec![GpuDevice::from_index(0)];
        let typed = Arc::new(TaskInfo::clone(&task).into_typed());
        let launch = executor_messages::TaskLaunch { task: typed, sandbox, user: None, adopt: true, gpus };
        let TaskLaunch { task: launched, sandbox, user, adopt } = launch.into();
        assert_eq!((launched, sandbox, user, adopt), (task, PathBuf::from("/sandbox"), None, true));
    }
}
