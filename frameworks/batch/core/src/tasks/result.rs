//! Decides the result of an attempt from how and when its tasks ended. The order in which reports arrive plays no part.
//!
//! 1. The attempt's *own end* is the end of its script. If all tasks run the program, it is their first failure, or
//!    their last success.
//! 2. Anything else that has ended a task is an *interruption*. It outranks the own end unless it came later.
//! 3. A kill for lack of memory on any agent outranks the own end too.
//! 4. A cancellation or a preemption outranks all of that, unless it came later.

use super::task_end::{TaskEnd, Verdict};
use batch_api::{CLOCK_TOLERANCE_MS, End, Ending, Outcome, slurm::Release};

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
    /// No task reaches its time limit before this time, because the limit counts from each task's start.
    pub(crate) earliest_limit_ms: Option<u64>,
    /// All tasks have reached their time limit by this time.
    pub(crate) latest_limit_ms: Option<u64>,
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

    /// Records the end of a task. The first report counts, unless a later one knows more.
    pub(crate) fn add(&mut self, rank: usize, end: TaskEnd) {
        let known = &mut self.tasks[rank];
        let certainty = |end: &TaskEnd| (end.time_ms().is_some(), end.is_from_agent);
        if known.as_ref().is_none_or(|known| certainty(&end) > certainty(known)) {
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
        // A task that serves a script may report a kill for memory just before the script's task reports its end.
        let is_failure =
            |end: &TaskEnd| if has_launcher { end.verdict != Verdict::Succeeded } else { !end.is_success() };
        has_script_ended || self.known().any(is_failure)
    }

    /// The result, once every task has ended.
    pub(crate) fn result(&self, circumstances: Circumstances) -> Option<AttemptResult> {
        if self.tasks.contains(&None) {
            return None;
        }
        let own = self.own_end(circumstances.has_launcher);
        let cause = self.interruption(own, circumstances.earliest_limit_ms).or(own)?;
        let oom_kill = self.known().find(|end| end.had_oom_kill).filter(|_| cause.is_own());
        let verdict = match cause.verdict {
            _ if oom_kill.is_some() => Verdict::Ended(Outcome::OutOfMemory),
            // The job's program may have run on the other agents.
            Verdict::NeverRan if self.known().any(|end| end.verdict != Verdict::NeverRan) => Verdict::Lost,
            verdict => verdict,
        };
        let at_ms = self.end_ms(circumstances);
        let decided_ms = own.map_or(at_ms, |own| own.at_ms);
        let stop = circumstances.stop.filter(|stop| !self.ended_before(*stop, verdict, decided_ms));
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
        if self.known().all(TaskEnd::is_success) {
            return self.known().max_by_key(|end| end.at_ms);
        }
        self.known().filter(|end| end.is_own() && !end.is_success()).min_by_key(|end| end.at_ms)
    }

    /// The interruption that decides the result, if there is one.
    fn interruption(&self, own: Option<&TaskEnd>, limit_ms: Option<u64>) -> Option<&TaskEnd> {
        let ends = self.known().filter(|end| !own.is_some_and(|own| std::ptr::eq(own, *end)));
        let ends = ends.map(|end| (end, Onset::of(end, limit_ms)));
        let notices = self.notices.iter().map(|notice| (notice, Onset::Around(notice.at_ms)));
        let counted = ends.chain(notices).filter(|(_, onset)| own.is_none_or(|own| onset.may_precede(own)));
        let ranked = counted.filter_map(|(end, _)| {
            let precedence = PRECEDENCE.iter().position(|verdict| *verdict == end.verdict)?;
            Some((precedence, end))
        });
        // Among equals, the earliest decides, and then the lowest rank.
        ranked.min_by_key(|(precedence, end)| (*precedence, end.time_ms().unwrap_or(u64::MAX))).map(|(_, end)| end)
    }

    /// Until when the attempt is billed: the end of its script, or else of its last task.
    fn end_ms(&self, circumstances: Circumstances) -> u64 {
        if let Some(script_ms) = self.first_task().filter(|_| circumstances.has_launcher).and_then(TaskEnd::time_ms) {
            return script_ms;
        }
        // A loss is noticed late. The tasks that were stopped because of it show its time better, but a success does not.
        let is_complete = self.known().all(|end| end.time_ms().is_some());
        let was_stopped = self.known().any(|end| end.time_ms().is_some() && end.verdict != Verdict::Succeeded);
        if is_complete || was_stopped {
            return self.known().filter_map(TaskEnd::time_ms).max().unwrap_or(0);
        }
        let noticed_ms = self.known().map(|end| end.at_ms).max().unwrap_or(0);
        noticed_ms.min(circumstances.latest_limit_ms.unwrap_or(u64::MAX))
    }

    /// Whether the attempt had its result before somebody asked for its end.
    fn ended_before(&self, stop: Stop, verdict: Verdict, at_ms: u64) -> bool {
        if !stop.is_preemption && stop.ending == Ending::Requeued {
            // Users may also requeue a job that has ended.
            return false;
        }
        // A task only succeeds before its signal arrives. With several, the signal to another may have ended it.
        let was_undisturbed =
            self.tasks.len() == 1 || self.first_task().is_some_and(|end| end.report.release == Release::Confirmed);
        if stop.is_preemption && verdict == Verdict::Succeeded && was_undisturbed {
            return true;
        }
        matches!(verdict, Verdict::Succeeded | Verdict::Ended(_)) && is_before(at_ms, stop.since_ms)
    }
}

/// What is known about the moment at which an interruption began.
#[derive(Debug, Clone, Copy)]
enum Onset {
    Unknown,
    /// It began at about this time, and nothing suggests that the own end has caused it.
    Around(u64),
    /// The task has died at this time. Its peers notice that within milliseconds.
    Death(u64),
    /// The task was killed at this time. The framework itself does that right after the own end.
    Kill(u64),
}

impl Onset {
    fn of(end: &TaskEnd, limit_ms: Option<u64>) -> Self {
        match end.verdict {
            // The task got its signal at the limit, and may have ended a grace period later.
            Verdict::Ended(Outcome::Timeout) => Self::Around(end.at_ms.min(limit_ms.unwrap_or(u64::MAX))),
            Verdict::Succeeded | Verdict::Ended(_) | Verdict::Drained => Self::Death(end.at_ms),
            Verdict::Killed => Self::Kill(end.at_ms),
            Verdict::Lost | Verdict::NeverRan | Verdict::Impossible | Verdict::Reclaimed => Self::Unknown,
        }
    }

    /// Whether the interruption may have come before the attempt's own end, and caused it.
    fn may_precede(self, own: &TaskEnd) -> bool {
        match (own.report.release, self) {
            (Release::Confirmed, _) => false,
            (Release::Refused, _) | (_, Self::Unknown) => true,
            (_, Self::Around(at_ms)) => !is_before(own.at_ms, at_ms),
            // A failure may be blamed on a machine in doubt. A success must not run again because of a wrong clock.
            (_, Self::Death(at_ms)) if !own.is_success() => at_ms < own.at_ms,
            (_, Self::Death(at_ms) | Self::Kill(at_ms)) => is_before(at_ms, own.at_ms),
        }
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
