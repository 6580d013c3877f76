//! Decides the result of an attempt from how and when its tasks ended. The order in which reports arrive plays no part.
//!
//! 1. The attempt's *own end* is the end of its script. If all tasks run the program, it is their first failure, or
//!    their last success.
//! 2. Anything else that has ended a task is an *interruption*. It outranks the own end unless it came later.
//! 3. A kill for lack of memory on any agent outranks the own end too.
//! 4. A cancellation or a preemption outranks all of that, unless it came later.

use super::task_end::{TaskEnd, Verdict};
use crate::{End, Ending, Outcome};

/// The clocks of two machines may differ by this much unnoticed, in milliseconds. Closer times have no certain order.
pub const CLOCK_TOLERANCE_MS: u64 = 2000;

/// The verdicts of interruptions. Each may be the cause of those after it, so the first that occurs is the result.
const PRECEDENCE: [Verdict; 8] = [
    Verdict::Impossible,
    Verdict::Reclaimed,
    Verdict::Lost,
    Verdict::NeverRan,
    Verdict::Ended(Outcome::Timeout),
    Verdict::Ended(Outcome::Failed),
    Verdict::Drained,
    Verdict::Killed,
];

/// What is known about the ends of an attempt's tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ends {
    /// The end of each task, by rank.
    tasks: Vec<Option<TaskEnd>>,
    /// Why tasks are being stopped, and since when: a reclaim, or an agent that was set down. One for each verdict.
    notices: Vec<TaskEnd>,
}

/// The facts about an attempt that its tasks do not report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Circumstances {
    /// Whether the first task runs a script, and the others serve it.
    pub(crate) has_launcher: bool,
    /// No task reaches its time limit before this time.
    pub(crate) limit_ms: Option<u64>,
    pub(crate) stop: Option<Stop>,
}

/// A user or the scheduler has asked for the attempt's end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stop {
    pub(crate) ending: Ending,
    pub(crate) since_ms: u64,
    pub(crate) is_preemption: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AttemptResult {
    /// The state, the exit code and the end that is billed.
    pub(crate) end: End,
    /// What has happened to the tasks, whether or not somebody has asked for it.
    pub(crate) verdict: Verdict,
    /// The request that has decided the state. None: there was none, or it came too late.
    pub(crate) stop: Option<Stop>,
}

impl Ends {
    pub(crate) fn new(tasks: usize) -> Self {
        Self { tasks: vec![None; tasks], notices: Vec::new() }
    }

    /// Records the end of a task. An agent's report replaces what was concluded while the agent was away.
    pub(crate) fn add(&mut self, rank: usize, end: TaskEnd) {
        let known = &mut self.tasks[rank];
        if known.as_ref().is_none_or(|known| end.is_from_agent && !known.is_from_agent) {
            *known = Some(end);
        }
    }

    /// Records that something has begun to stop the attempt.
    pub(crate) fn add_notice(&mut self, notice: TaskEnd) {
        match self.notices.iter_mut().find(|known| known.verdict == notice.verdict) {
            Some(known) if notice.at_ms < known.at_ms => *known = notice,
            Some(_) => {}
            None => self.notices.push(notice),
        }
    }

    pub(crate) fn first_task(&self) -> Option<&TaskEnd> {
        self.tasks.first()?.as_ref()
    }

    pub(crate) fn is_reclaimed(&self) -> bool {
        self.known().chain(&self.notices).any(|end| end.verdict == Verdict::Reclaimed)
    }

    /// Whether the tasks that still run have become useless.
    pub(crate) fn ends_attempt(&self, has_launcher: bool) -> bool {
        let has_script_ended = has_launcher && self.first_task().is_some();
        has_script_ended || self.known().any(|end| end.verdict != Verdict::Succeeded)
    }

    /// The result, once every task has ended.
    pub(crate) fn result(&self, circumstances: Circumstances) -> Option<AttemptResult> {
        if self.tasks.contains(&None) {
            return None;
        }
        let own = self.own_end(circumstances.has_launcher);
        let cause = self.interruption(own, circumstances.limit_ms).or(own)?;
        let oom_kill = self.known().find(|end| end.had_oom_kill).filter(|_| cause.is_own());
        let verdict = match cause.verdict {
            _ if oom_kill.is_some() => Verdict::Ended(Outcome::OutOfMemory),
            // The job's program may have run on the other agents.
            Verdict::NeverRan if self.known().any(|end| end.verdict != Verdict::NeverRan) => Verdict::Lost,
            verdict => verdict,
        };
        let at_ms = own.map_or_else(|| self.interrupted_ms(circumstances), |own| own.at_ms);
        let stop = circumstances.stop.filter(|stop| !self.ended_before(*stop, verdict, at_ms));
        let (exit_code, message) = match verdict {
            Verdict::Succeeded => (Some(0), String::new()),
            _ => (cause.exit_code, oom_kill.unwrap_or(cause).message.clone()),
        };
        let end = End { outcome: outcome(verdict, stop), at_ms, exit_code, signal: cause.signal, message };
        Some(AttemptResult { end, verdict, stop })
    }

    fn known(&self) -> impl Iterator<Item = &TaskEnd> {
        self.tasks.iter().flatten()
    }

    fn own_end(&self, has_launcher: bool) -> Option<&TaskEnd> {
        if has_launcher {
            return self.first_task().filter(|script| script.is_own());
        }
        if self.known().all(|end| end.verdict == Verdict::Succeeded) {
            return self.known().max_by_key(|end| end.at_ms);
        }
        self.known().filter(|end| end.verdict == Verdict::Ended(Outcome::Failed)).min_by_key(|end| end.at_ms)
    }

    /// The interruption that decides the result, if there is one.
    fn interruption(&self, own: Option<&TaskEnd>, limit_ms: Option<u64>) -> Option<&TaskEnd> {
        let ends = self.known().filter(|end| own.is_none_or(|own| may_precede(end, own, limit_ms)));
        let notices = self.notices.iter().filter(|notice| !own.is_some_and(|own| is_before(own.at_ms, notice.at_ms)));
        let ranked = ends.chain(notices).filter_map(|end| {
            let precedence = PRECEDENCE.iter().position(|verdict| *verdict == end.verdict)?;
            Some((precedence, end))
        });
        ranked.min_by_key(|(precedence, end)| (*precedence, end.at_ms)).map(|(_, end)| end)
    }

    /// When an attempt without an own end was over. A loss is noticed late, so the times of the other tasks count first.
    fn interrupted_ms(&self, circumstances: Circumstances) -> u64 {
        let has_time = |end: &&TaskEnd| end.is_from_agent && end.verdict != Verdict::Lost;
        let script = self.first_task().filter(|_| circumstances.has_launcher).filter(has_time);
        if let Some(last) = script.or_else(|| self.known().filter(has_time).max_by_key(|end| end.at_ms)) {
            return last.at_ms;
        }
        let noticed_ms = self.known().map(|end| end.at_ms).max().unwrap_or(0);
        noticed_ms.min(circumstances.limit_ms.unwrap_or(u64::MAX))
    }

    /// Whether the attempt had its result before somebody asked for its end.
    fn ended_before(&self, stop: Stop, verdict: Verdict, at_ms: u64) -> bool {
        if !stop.is_preemption && stop.ending == Ending::Requeued {
            // Users may also requeue a job that has ended.
            return false;
        }
        // A task only succeeds before its signal arrives. With several, the signal to another may have ended it.
        let was_undisturbed = self.tasks.len() == 1 || self.first_task().is_some_and(|end| end.report.has_released);
        if stop.is_preemption && verdict == Verdict::Succeeded && was_undisturbed {
            return true;
        }
        matches!(verdict, Verdict::Succeeded | Verdict::Ended(_)) && is_before(at_ms, stop.since_ms)
    }
}

/// Whether the end of a task may have come before the attempt's own end, and caused it.
fn may_precede(other: &TaskEnd, own: &TaskEnd, limit_ms: Option<u64>) -> bool {
    if own.report.has_released {
        return false;
    }
    match other.verdict {
        Verdict::Succeeded => false,
        // Nobody knows when a machine died, or when it began to stop the task.
        Verdict::Lost | Verdict::NeverRan | Verdict::Impossible | Verdict::Reclaimed => true,
        // The task got its signal at the limit, and may have ended a grace period later.
        Verdict::Ended(Outcome::Timeout) => !is_before(own.at_ms, other.at_ms.min(limit_ms.unwrap_or(u64::MAX))),
        Verdict::Ended(_) | Verdict::Drained => other.at_ms < own.at_ms,
        // The framework itself kills the other tasks right after the own end.
        Verdict::Killed => is_before(other.at_ms, own.at_ms),
    }
}

/// Whether a time is certainly before a time from another machine.
const fn is_before(first_ms: u64, second_ms: u64) -> bool {
    first_ms.saturating_add(CLOCK_TOLERANCE_MS) < second_ms
}

const fn outcome(verdict: Verdict, stop: Option<Stop>) -> Outcome {
    match (stop, verdict) {
        (Some(Stop { is_preemption: true, .. }), _) | (None, Verdict::Reclaimed) => Outcome::Preempted,
        (Some(_), _) => Outcome::Cancelled,
        (None, Verdict::Succeeded) => Outcome::Completed,
        (None, Verdict::NeverRan | Verdict::Lost | Verdict::Killed | Verdict::Drained) => Outcome::NodeFail,
        (None, Verdict::Impossible) => Outcome::Failed,
        (None, Verdict::Ended(outcome)) => outcome,
    }
}
