//! Changes a running task at its framework's request: a new time limit, a suspension or a preemption.
//!
//! Messages may be lost, repeated or late. So each describes the whole wanted state, and the highest number wins.

use crate::{
    Effect, Executor,
    task::{KillReason, Phase, Task},
};
use proto_types::{KillPolicy, TaskId, time::Monotonic};
use std::{fmt, str::FromStr, time::Duration};

/// The wanted state of a task. It travels as the text of a framework's message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskControl {
    pub task: TaskId,
    pub number: u32,
    /// Seconds from its start until it is killed. This replaces the limit of its launch.
    pub time_limit_seconds: Option<u64>,
    pub is_suspended: bool,
    pub preemption: Option<PreemptionSignal>,
}

/// How a task is told to give up its resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PreemptionSignal {
    pub signal: i32,
    pub grace_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControlAction {
    /// Store it for the next start of this executor, and show it to the task.
    Store(TaskControl),
    Suspend,
    Resume,
    Signal(i32),
}

/// A message that is no [`TaskControl`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InvalidControl;

impl TaskControl {
    /// The file in a task's sandbox with the latest one.
    pub const FILE: &str = ".proffer-control";
}

impl PreemptionSignal {
    pub const TERM: i32 = 15;

    /// The kill that goes with it. After another signal than SIGTERM, the usual kill follows the grace period.
    #[must_use]
    pub const fn kill_policy(self) -> KillPolicy {
        let grace = Some(Duration::from_secs(self.grace_seconds));
        if self.signal == Self::TERM {
            KillPolicy { drain: None, grace }
        } else {
            KillPolicy { drain: grace, grace: None }
        }
    }
}

impl fmt::Display for TaskControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "control {} {}", self.task, self.number)?;
        if let Some(seconds) = self.time_limit_seconds {
            write!(f, " limit={seconds}")?;
        }
        if let Some(PreemptionSignal { signal, grace_seconds }) = self.preemption {
            write!(f, " preempt={signal},{grace_seconds}")?;
        }
        f.write_str(if self.is_suspended { " suspended" } else { "" })
    }
}

impl FromStr for TaskControl {
    type Err = InvalidControl;

    fn from_str(text: &str) -> Result<Self, InvalidControl> {
        parse(text).ok_or(InvalidControl)
    }
}

fn parse(text: &str) -> Option<TaskControl> {
    // Longer times could overflow a clock.
    let seconds = |text: &str| text.parse::<u64>().ok().map(|seconds| seconds.min(u32::MAX.into()));
    let mut words = text.strip_prefix("control ")?.split(' ');
    let (task, number) = (TaskId::new(words.next()?).ok()?, words.next()?.parse().ok()?);
    let mut control = TaskControl { task, number, time_limit_seconds: None, is_suspended: false, preemption: None };
    for word in words {
        match word.split_once('=').unwrap_or((word, "")) {
            ("limit", value) => control.time_limit_seconds = Some(seconds(value)?),
            ("suspended", _) => control.is_suspended = true,
            ("preempt", value) => {
                let (signal, grace) = value.split_once(',')?;
                control.preemption =
                    Some(PreemptionSignal { signal: signal.parse().ok()?, grace_seconds: seconds(grace)? });
            }
            // A later release may say more.
            _ => {}
        }
    }
    Some(control)
}

/// What a task was told, and how much of that is done.
#[derive(Debug, Default)]
pub(crate) struct Controlled {
    wanted: Option<TaskControl>,
    /// A moment at which it ran, and for how long it had run by then.
    ran: (Monotonic, Duration),
    is_suspended: bool,
    is_signalled: bool,
}

impl Task {
    /// How long it may run.
    pub(crate) fn time_limit(&self) -> Option<Duration> {
        let wanted = self.control.wanted.as_ref();
        wanted.map_or(self.launch.task.max_completion_time, |wanted| wanted.time_limit_seconds.map(Duration::from_secs))
    }
}

impl Executor {
    pub(crate) fn on_message(&mut self, data: &[u8]) {
        let Some(control) = str::from_utf8(data).ok().and_then(parse) else { return };
        let id = control.task.clone();
        let Some(task) = self.tasks.get_mut(&id).filter(|task| !task.has_exited()) else { return };
        if task.control.wanted.as_ref().is_none_or(|known| known.number < control.number) {
            task.control.wanted = Some(control.clone());
            self.effects.push(Effect::Control(id.clone(), ControlAction::Store(control)));
        }
        self.apply_control(&id);
    }

    /// Starts the clock of a task that has run for so long.
    pub(crate) fn start_clock(&mut self, id: &TaskId, ran: Duration) {
        let Some(task) = self.tasks.get_mut(id) else { return };
        task.control.ran = (self.now.monotonic, ran);
        // An earlier start of this executor may have left it suspended.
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
            // Repeating this catches a process that was created during the first time.
            task.control.is_suspended = true;
            return self.effects.push(Effect::Control(id.clone(), ControlAction::Suspend));
        }
        let preemption = preemption.filter(|_| !std::mem::replace(&mut task.control.is_signalled, true));
        self.resume(id);
        let Some(preemption) = preemption else { return };
        // From here on, an exit with 0 does not mean that the work is done.
        self.kill_task(id, KillReason::Asked, preemption.kill_policy());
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
