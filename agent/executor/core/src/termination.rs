//! Kills tasks, and reports how they ended.

use crate::{
    Effect, Executor, Exit,
    status_updates::status,
    task::{Kill, KillReason, Phase, Stage},
};
use proto_types::{KillPolicy, TaskId, TaskState, TaskStatus, metering::Usage, status::Reason};

impl Executor {
    pub(crate) fn on_tick(&mut self) {
        self.stop_tasks_without_agent();
        for id in self.tasks.due(self.now.monotonic) {
            self.on_deadline(&id);
            self.probe_if_due(&id);
        }
    }

    fn on_deadline(&mut self, id: &TaskId) {
        let Some(task) = self.tasks.get(id) else { return };
        if task.kill.is_some() {
            self.continue_kill(id);
        } else if task.deadline.is_some_and(|deadline| deadline <= self.now.monotonic) {
            self.kill_task(id, KillReason::TimeLimit, KillPolicy::UNDRAINED);
        }
    }

    /// Kills a task. The task is drained if it may be serving, then gets SIGTERM, and finally SIGKILL. A second kill
    /// can only shorten these times.
    pub(crate) fn kill_task(&mut self, id: &TaskId, why: KillReason, policy: KillPolicy) {
        self.resume(id);
        let now = self.now.monotonic;
        let Some(task) = self.tasks.get_mut(id).filter(|task| !task.has_exited()) else { return };
        if let Some(kill) = &mut task.kill {
            kill.stage = kill.stage.shortened(policy, now);
            return self.continue_kill(id);
        }
        let policy = policy.or(task.launch.task.kill_policy);
        let drain = policy.drain.filter(|_| task.may_serve()).unwrap_or_default();
        let grace = policy.grace.unwrap_or(self.kill_grace);
        task.kill = Some(Kill { why, stage: Stage::Draining { until: now + drain, grace } });
        match task.phase {
            Phase::Preparing => {
                self.effects.push(Effect::Abandon(id.clone()));
                return self.end_killed(id, None);
            }
            Phase::Starting => self.effects.push(Effect::Abandon(id.clone())),
            Phase::Running { .. } => self.report_killing(id),
            Phase::Prolog | Phase::Adopting | Phase::Epilog(_) | Phase::Ended => {}
        }
        self.continue_kill(id);
    }

    /// Advances a kill to the stage that is due, and sends the signal of that stage.
    fn continue_kill(&mut self, id: &TaskId) {
        let Some(task) = self.tasks.get_mut(id).filter(|task| !matches!(task.phase, Phase::Prolog)) else { return };
        let Some(kill) = &mut task.kill else {
            debug_assert!(false, "every caller has just found or set the task's kill");
            return;
        };
        let before = kill.stage;
        kill.stage = before.at(self.now.monotonic);
        // A task that is still starting gets its SIGTERM once it runs.
        let runs = matches!(task.phase, Phase::Running { .. });
        if kill.stage != before
            && let Some(hard) = kill.stage.signal().filter(|hard| runs || *hard)
        {
            self.effects.push(Effect::Signal { task: id.clone(), hard });
        }
    }

    /// Sends a KILLING update. While the task is draining, the message says for how long.
    pub(crate) fn report_killing(&mut self, id: &TaskId) {
        let Some(task) = self.tasks.get(id) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        let mut status = status(task, TaskState::Killing, self.now.wall);
        if let Some(Kill { stage: Stage::Draining { until, .. }, .. }) = &task.kill
            && *until > self.now.monotonic
        {
            let left = until.since(self.now.monotonic).as_secs_f64();
            status.message = format!("draining for up to {left} s before the task is asked to stop");
        }
        self.report(id, status);
    }

    pub(crate) fn on_measured(&mut self, id: &TaskId, usage: Usage) {
        if let Some(task) = self.tasks.get_mut(id).filter(|task| task.launch.task.reports_usage()) {
            task.usage = Some(usage);
        }
    }

    pub(crate) fn on_termination_reported(&mut self, id: &TaskId, report: Vec<u8>) {
        if let Some(task) = self.tasks.get_mut(id) {
            task.termination_report = report;
        }
    }

    pub(crate) fn on_exited(&mut self, id: &TaskId, exit: Exit) {
        let Some(task) = self.tasks.get(id).filter(|task| !task.has_exited()) else { return };
        if task.kill.is_some() {
            self.end_killed(id, Some(exit));
            return;
        }
        let mut status = status(task, TaskState::Failed, self.now.wall);
        match exit {
            Exit::Code(0) => status.state = TaskState::Finished,
            Exit::Code(code) => {
                status = status.because(Reason::CommandExecutorFailed, format!("exited with code {code}"));
            }
            Exit::Explained { code, ref why } => {
                status = status.because(Reason::CommandExecutorFailed, format!("exited with code {code}: {why}"));
            }
            Exit::AfterPermissionError(code) => {
                let message = format!("exited with code {code} after it printed a permission error");
                status = status.because(Reason::CommandExecutorFailed, message);
                status.set_permission_error();
            }
            Exit::Signal(signal) => {
                status = status.because(Reason::CommandExecutorFailed, killed_by(signal));
            }
            Exit::OutOfMemory(ref message) => {
                status = status.because(Reason::ContainerLimitationMemory, message.clone());
            }
            Exit::AfterOomKill { code, signal, ref why } => {
                let end = signal.map_or_else(|| format!("exited with code {}", code.unwrap_or(0)), killed_by);
                let message = format!("{end}: one of its processes was killed because {why}");
                status = status.because(Reason::ContainerLimitationMemory, message);
                if code == Some(0) {
                    status.state = TaskState::Finished;
                }
            }
            Exit::Unknown(ref message) => status = status.because(Reason::ExecutorTerminated, message.clone()),
        }
        set_exit_status(&mut status, &exit);
        self.end(id, status);
    }

    pub(crate) fn end_killed(&mut self, id: &TaskId, exit: Option<Exit>) {
        let Some(task) = self.tasks.get(id) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        let Some(kill) = &task.kill else {
            debug_assert!(false, "every caller has just found or set the task's kill");
            return;
        };
        let mut status = status(task, TaskState::Killed, self.now.wall);
        match (&kill.why, &exit) {
            (KillReason::Requested, None) => {
                status = status.because(Reason::TaskKilledDuringLaunch, "killed before it was started");
            }
            (KillReason::Requested, Some(exit)) => match exit.oom_cause() {
                Some(why) => {
                    let message = format!("killed on request; one of its processes was killed before, because {why}");
                    status = status.because(Reason::ContainerLimitationMemory, message);
                }
                None => "killed on request".clone_into(&mut status.message),
            },
            (KillReason::Group, _) => {
                status = status.because(Reason::TaskGroupInvalid, "killed because another task of its group ended");
            }
            (KillReason::NoAgent, _) => {
                status = status.because(Reason::AgentDisconnected, "killed because its agent was down for too long");
            }
            (KillReason::TimeLimit, _) => {
                let time = task.time_limit().unwrap_or_default();
                let message = format!("killed because it ran longer than {} s", time.as_secs_f64());
                status.state = TaskState::Failed;
                status = status.because(Reason::MaxCompletionTimeReached, message);
            }
            (KillReason::Unhealthy(answer), _) => {
                let message = format!("killed because its health check failed: {answer}");
                status = match exit.as_ref().and_then(Exit::oom_cause).or(task.oom_cause.as_deref()) {
                    Some(why) => {
                        let message = format!("{message}; one of its processes was killed before, because {why}");
                        status.because(Reason::ContainerLimitationMemory, message)
                    }
                    None => status.because(Reason::TaskHealthCheckStatusUpdated, message),
                };
                status.healthy = Some(false);
            }
        }
        if let Some(exit) = &exit {
            set_exit_status(&mut status, exit);
        }
        self.end(id, status);
    }

    pub(crate) fn fail(&mut self, id: &TaskId, reason: Reason, message: String) {
        let Some(task) = self.tasks.get(id) else {
            debug_assert!(false, "every caller has just found the task");
            return;
        };
        let status = status(task, TaskState::Failed, self.now.wall).because(reason, message);
        self.end(id, status);
    }

    pub(crate) fn end(&mut self, id: &TaskId, status: TaskStatus) {
        if let Some(status) = self.start_epilog(id, status) {
            self.report_end(id, status);
        }
    }

    pub(crate) fn report_end(&mut self, id: &TaskId, mut status: TaskStatus) {
        let Some(task) = self.tasks.get_mut(id) else {
            debug_assert!(false, "every caller has just found or added the task");
            return;
        };
        task.phase = Phase::Ended;
        if let Some(usage) = task.usage {
            status.set_usage(usage);
        }
        status.data = std::mem::take(&mut task.termination_report);
        let group = task.group;
        let has_succeeded = status.state == TaskState::Finished;
        self.remember_ended(id.clone());
        self.report(id, status);
        let Some(group) = group.filter(|_| !has_succeeded) else { return };
        for other in self.tasks.take_group(group) {
            self.kill_task(&other, KillReason::Group, KillPolicy::UNDRAINED);
        }
    }
}

fn set_exit_status(status: &mut TaskStatus, exit: &Exit) {
    match exit {
        Exit::Code(code) | Exit::Explained { code, .. } | Exit::AfterPermissionError(code) => {
            status.exit_code = Some(*code)
        }
        Exit::Signal(signal) => status.signal = Some(*signal),
        Exit::OutOfMemory(_) => status.signal = Some(SIGKILL),
        Exit::AfterOomKill { code, signal, .. } => {
            status.exit_code = *code;
            status.signal = *signal;
        }
        Exit::Unknown(_) => {}
    }
}

/// The signal with which the kernel kills processes when memory runs out.
const SIGKILL: i32 = 9;

fn killed_by(signal: i32) -> String {
    let name = match signal {
        1 => "SIGHUP",
        2 => "SIGINT",
        3 => "SIGQUIT",
        4 => "SIGILL",
        6 => "SIGABRT",
        7 => "SIGBUS",
        8 => "SIGFPE",
        9 => "SIGKILL",
        11 => "SIGSEGV",
        13 => "SIGPIPE",
        14 => "SIGALRM",
        15 => "SIGTERM",
        24 => "SIGXCPU",
        25 => "SIGXFSZ",
        _ => return format!("ended by signal {signal}"),
    };
    format!("ended by signal {signal} ({name})")
}
