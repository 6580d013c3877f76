//! Reports that the kernel killed processes for lack of memory.

use crate::{Executor, Exit, status_updates::running, task::Phase};
use proto_types::{TaskId, status::Reason};

/// Explains to users why the kernel killed a process of a task with this limit. A limit of 0 means unlimited.
#[must_use]
pub fn oom_cause(limit_mib: u64, is_machine_full: bool) -> String {
    match (limit_mib, is_machine_full) {
        (0, _) => "the machine ran out of memory".to_owned(),
        (_, true) => format!("the machine ran out of memory, although it stayed within its {limit_mib} MiB"),
        (_, false) => format!("it used more than its {limit_mib} MiB of memory"),
    }
}

/// Like [`oom_cause`], but for a task whose limit may be above its request.
#[must_use]
pub fn task_oom_cause(limit_mib: u64, may_exceed_request: bool, is_machine_full: bool) -> String {
    if may_exceed_request && (is_machine_full || limit_mib == 0) {
        let remedy = "request more mem to protect it";
        return format!("the machine ran out of memory, and tasks with a limit above their request go first; {remedy}");
    }
    oom_cause(limit_mib, is_machine_full)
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
            Self::Code(_)
            | Self::Explained { .. }
            | Self::AfterPermissionError(_)
            | Self::Signal(_)
            | Self::Unknown(_) => None,
        }
    }
}

impl Executor {
    pub(crate) fn on_oom_killed(&mut self, id: &TaskId, count: u64, is_machine_full: bool) {
        let task = self.tasks.get_mut(id).filter(|task| matches!(task.phase, Phase::Running { .. }));
        let Some(task) = task else { return };
        let limit_mib = task.launch.task.memory_limit().map_or(0, |limit| limit.milli() / 1000);
        let why = task_oom_cause(limit_mib, task.launch.task.may_exceed_memory(), is_machine_full);
        let message = format!("the kernel killed {count} of its processes because {why}");
        task.oom_cause = Some(why);
        if task.kill.is_none() {
            let status = running(task, self.now.wall).because(Reason::ContainerLimitationMemory, message);
            self.report(id, status);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oom_message_explains_a_limit_above_the_request() {
        assert_eq!(task_oom_cause(256, true, false), "it used more than its 256 MiB of memory");
        for (limit, is_machine_full) in [(256, true), (0, false)] {
            assert!(task_oom_cause(limit, true, is_machine_full).contains("above their request go first"));
            assert_eq!(task_oom_cause(limit, false, is_machine_full), oom_cause(limit, is_machine_full));
        }
    }
}
