//! Changes a running task at its framework's request: a new time limit, a suspension or a preemption.
//!
//! Messages may be lost, repeated or late. Each control therefore describes the task's whole state, and the one with
//! the highest number wins.

use crate::{
    Effect, Executor,
    task::{KillReason, Phase, Task},
};
use proto_types::{
    TaskId,
    control::{PreemptionSignal, TaskControl},
    old_forms,
    time::Monotonic,
};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControlAction {
    /// Store the control for the next start of this executor, and in a file that the task can read.
    Store(TaskControl),
    Suspend,
    Resume,
    Signal(i32),
}

/// A task's latest control, and how much of it the executor has carried out.
#[derive(Debug, Default)]
pub(crate) struct ControlState {
    wanted: Option<TaskControl>,
    /// A moment at which the task was running, and its run time up to that moment.
    ran: (Monotonic, Duration),
    is_suspended: bool,
    is_signalled: bool,
}

impl Task {
    /// The task's time limit. The limit of a control replaces that of the launch.
    pub(crate) fn time_limit(&self) -> Option<Duration> {
        let wanted = self.control.wanted.as_ref();
        wanted.map_or(self.launch.task.max_completion_time, |wanted| wanted.time_limit_seconds.map(Duration::from_secs))
    }
}

impl Executor {
    /// Earlier schedulers, masters and agents send a control as text.
    pub(crate) fn on_message(&mut self, data: &[u8]) {
        if let Some(control) = old_forms::parse_control(data) {
            self.on_control(control);
        }
    }

    pub(crate) fn on_control(&mut self, control: TaskControl) {
        let id = control.task.clone();
        let Some(task) = self.tasks.get_mut(&id).filter(|task| !task.has_exited()) else { return };
        if task.control.wanted.as_ref().is_none_or(|known| known.number < control.number) {
            task.control.wanted = Some(control.clone());
            self.effects.push(Effect::Control(id.clone(), ControlAction::Store(control)));
        }
        self.apply_control(&id);
    }

    /// Starts counting towards the time limit of a task that has already run for `ran`.
    pub(crate) fn start_clock(&mut self, id: &TaskId, ran: Duration) {
        let Some(task) = self.tasks.get_mut(id) else {
            debug_assert!(false, "on_running has just found the task");
            return;
        };
        task.control.ran = (self.now.monotonic, ran);
        // An earlier start of this executor may have left the task suspended.
        task.control.is_suspended = task.launch.adopt && task.control.wanted.is_some();
        self.apply_control(id);
    }

    fn apply_control(&mut self, id: &TaskId) {
        let Some(task) = self.tasks.get_mut(id).filter(|task| matches!(task.phase, Phase::Running { .. })) else {
            return;
        };
        let (at, ran) = task.control.ran;
        task.deadline = task.time_limit().map(|limit| at + limit.saturating_sub(ran));
        let Some(TaskControl { is_suspended, preemption, .. }) = task.control.wanted else { return };
        if is_suspended && task.kill.is_none() && preemption.is_none() {
            // Suspend even a suspended task, to catch a process that was forked during the previous suspension.
            task.control.is_suspended = true;
            return self.effects.push(Effect::Control(id.clone(), ControlAction::Suspend));
        }
        let preemption = preemption.filter(|_| !std::mem::replace(&mut task.control.is_signalled, true));
        self.resume(id);
        let Some(preemption) = preemption else { return };
        // Count the task as killed from now on, because an exit with 0 after a preemption does not mean success.
        self.kill_task(id, KillReason::Requested, preemption.kill_policy());
        if preemption.signal != PreemptionSignal::TERM {
            self.effects.push(Effect::Control(id.clone(), ControlAction::Signal(preemption.signal)));
        }
    }

    /// Lets a suspended task continue.
    pub(crate) fn resume(&mut self, id: &TaskId) {
        if self.tasks.get_mut(id).is_some_and(|task| std::mem::take(&mut task.control.is_suspended)) {
            self.effects.push(Effect::Control(id.clone(), ControlAction::Resume));
        }
    }
}
