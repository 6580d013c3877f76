//! Reports that the kernel killed processes for lack of memory.

use crate::{Executor, Exit, status_updates::running, task::Phase};
use proto_types::{ResourceName, TaskId, status::Reason};

/// Why the kernel killed a process of a task with this limit, for people. A limit of 0 is none.
#[must_use]
pub fn oom_cause(limit_mib: u64, is_machine_full: bool) -> String {
    match (limit_mib, is_machine_full) {
        (0, _) => "the machine ran out of memory".to_owned(),
        (_, true) => format!("the machine ran out of memory, although it stayed within its {limit_mib} MiB"),
        (_, false) => format!("it used more than its {limit_mib} MiB of memory"),
    }
}

impl Exit {
    /// The exit of a task in which the kernel killed a process for lack of memory.
    #[must_use]
    pub fn with_oom_kill(code: Option<i32>, signal: Option<i32>, why: String) -> Self {
        // A shell exits with 128 + 9 if its command was killed.
        if signal == Some(9) || code == Some(137) {
            Self::OutOfMemory(why)
        } else {
            Self::AfterOomKill { code, signal, why }
        }
    }

    /// Why the kernel killed a process of the task, if it did.
    #[must_use]
    pub fn oom_cause(&self) -> Option<&str> {
        match self {
            Self::OutOfMemory(why) | Self::AfterOomKill { why, .. } => Some(why),
            Self::Code(_) | Self::Explained { .. } | Self::Signal(_) | Self::Unknown(_) => None,
        }
    }
}

impl Executor {
    pub(crate) fn on_oom_killed(&mut self, id: &TaskId, count: u64, is_machine_full: bool) {
        let task = self.tasks.get(id).filter(|task| matches!(task.phase, Phase::Running { .. }) && task.kill.is_none());
        let Some(task) = task else { return };
        let why = oom_cause(task.launch.task.resources.scalar(&ResourceName::Mem).milli() / 1000, is_machine_full);
        let message = format!("the kernel killed {count} of its processes because {why}");
        let status = running(task, self.now.wall).because(Reason::ContainerLimitationMemory, message);
        self.report(id, status);
    }
}
