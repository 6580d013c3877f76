//! The state of an attempt's tasks. It is not stored, because the master reports it again.

use crate::Outcome;
use proto_types::{
    TaskId, TaskState, TaskStatus,
    status::{Reason, Source},
    time::{Monotonic, Wall},
};

/// The tasks of an element that is being launched or runs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Attempt {
    pub(crate) ranks: Vec<RankState>,
    /// The terminal updates of tasks: acknowledged when what follows from them is stored.
    pub(crate) terminal_updates: Vec<TaskStatus>,
    /// Why it ends, if not well.
    pub(crate) cause: Option<TaskEnd>,
    /// Whether the first task did all the work and is done: what becomes of the others, which served it, says nothing.
    pub(crate) is_done: bool,
    /// When its tasks were asked to end last.
    pub(crate) killed: Option<Monotonic>,
    /// When its executors were last told what has changed since its launch. None: nothing has.
    pub(crate) controlled: Option<Monotonic>,
    /// When its agent was last asked to drop it, because it is held before its start.
    pub(crate) drop_asked: Option<Monotonic>,
    /// What it costs while it runs, in processors.
    pub(crate) cost: f64,
    /// Since when it counts for the fair share, in milliseconds since 1970.
    pub(crate) counted_from_ms: u64,
    /// When its first task started, by the clock of that task's agent.
    pub(crate) started: Option<Wall>,
    /// The number of tasks in the chain of successors whose last one it is. None: it is not, or an earlier leader launched it.
    pub(crate) ends_chain: Option<u32>,
    /// The first task of its chain. None: it is not part of one, or an earlier leader launched it.
    pub(crate) chain: Option<TaskId>,
    /// Whether a successor gets its resources.
    pub(crate) is_followed: bool,
    /// Why its supervisor could not start or complete the script.
    pub(crate) start_failure: Option<String>,
    /// Whether that failure came before the script's start.
    pub(crate) is_script_unstarted: bool,
    /// Whether an earlier leader has launched it.
    pub(crate) is_taken_over: bool,
    /// The shortest time before the next attempt.
    pub(crate) least_pause: std::time::Duration,
    /// When its start is to be stored. None: the next leader does not need it, or it is stored.
    pub(crate) store_at: Option<Monotonic>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RankState {
    Launched,
    /// An earlier leader launched it, and no update has arrived since this one took over.
    Unknown(Monotonic),
    Running,
    /// Its agent has not answered since then.
    Unreachable(Monotonic),
    Over,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TaskEnd {
    pub(crate) verdict: Verdict,
    pub(crate) exit_code: Option<i32>,
    pub(crate) signal: Option<i32>,
    pub(crate) message: String,
}

/// What the end of a task means for its job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Succeeded,
    /// It certainly never ran: it is simply begun again.
    NeverRan,
    /// Its machine was lost while it ran.
    Lost,
    /// This framework or somebody else has killed it.
    Killed,
    /// The master has stopped it for another role's guarantee.
    Reclaimed,
    /// It is over with this; a failure may be tried again.
    Ended(Outcome),
    /// It can never run as it is described.
    Impossible,
}

impl Attempt {
    /// An attempt with so many tasks.
    pub(crate) fn new(ranks: usize, cost: f64) -> Self {
        Self {
            ranks: vec![RankState::Launched; ranks],
            terminal_updates: Vec::new(),
            cause: None,
            is_done: false,
            killed: None,
            controlled: None,
            drop_asked: None,
            cost,
            counted_from_ms: 0,
            started: None,
            ends_chain: None,
            chain: None,
            is_followed: false,
            start_failure: None,
            is_script_unstarted: false,
            is_taken_over: false,
            least_pause: std::time::Duration::ZERO,
            store_at: None,
        }
    }

    /// A task is over. The first that did not end well says why the attempt ends; but that it never ran says least.
    pub(crate) fn end(&mut self, rank: usize, last: TaskEnd) {
        self.ranks[rank] = RankState::Over;
        // A script may exit in any way when one of its machines dies, and that is reported long before the loss.
        if last.verdict == Verdict::Lost && self.has_scripts_result() {
            (self.cause, self.is_done) = (None, false);
        }
        let says_more = self.cause.as_ref().is_none_or(|cause| cause.verdict == Verdict::NeverRan);
        if last.verdict != Verdict::Succeeded && says_more && !self.is_done {
            self.cause = Some(last);
        }
    }

    /// A machine that could not start its task is lost to the job, whatever the script has made of that.
    pub(crate) fn note_machine_faults(&mut self) {
        let dropped = self.terminal_updates.iter().find(|status| status.machine_fault().is_some());
        if let Some(status) = dropped.filter(|_| self.has_scripts_result()) {
            self.cause = Some(TaskEnd::lost(status.message.clone()));
        }
    }

    fn has_scripts_result(&self) -> bool {
        self.cause.as_ref().is_none_or(|cause| cause.verdict == Verdict::Ended(Outcome::Failed))
    }

    /// A kill for lack of memory on any agent decides the outcome, also if the script went on or failed because of it.
    pub(crate) fn note_oom_kills(&mut self) {
        let killed =
            self.terminal_updates.iter().find(|status| status.reason == Some(Reason::ContainerLimitationMemory));
        if let Some(status) = killed.filter(|_| self.has_scripts_result()) {
            let (exit_code, signal) =
                self.cause.as_ref().map_or((Some(0), None), |cause| (cause.exit_code, cause.signal));
            let (verdict, message) = (Verdict::Ended(Outcome::OutOfMemory), status.message.clone());
            self.cause = Some(TaskEnd { verdict, exit_code, signal, message });
        }
    }

    /// How long an attempt with one task ran, in milliseconds. Its updates may have arrived together, so this uses the
    /// agent's clock. None: it did not run, or an earlier leader saw it start.
    pub(crate) fn ran_ms(&self) -> Option<u64> {
        Some(self.terminal_updates.last()?.timestamp.0.saturating_sub(self.started?.0))
    }

    /// Whether its last task was killed by its agent, which only does that before an executor has the task.
    pub(crate) fn was_killed_unstarted(&self) -> bool {
        self.terminal_updates
            .last()
            .is_some_and(|status| status.state == TaskState::Killed && status.source == Source::Agent)
    }

    /// Whether all tasks are over.
    pub(crate) fn is_over(&self) -> bool {
        self.ranks.iter().all(|rank| *rank == RankState::Over)
    }

    pub(crate) fn runs(&self) -> bool {
        self.ranks.iter().all(|rank| *rank == RankState::Running)
    }
}

impl TaskEnd {
    /// What the last report on a task means.
    pub(crate) fn of(status: &TaskStatus) -> Self {
        let verdict = match (status.state, status.reason) {
            (_, Some(Reason::ContainerPreempted)) => Verdict::Reclaimed,
            // A script may exit with 0 although a part of it was killed.
            (TaskState::Finished, Some(Reason::ContainerLimitationMemory)) => Verdict::Ended(Outcome::OutOfMemory),
            (TaskState::Finished, _) => Verdict::Succeeded,
            // What the master and the task's agent know nothing of was stored, and never launched.
            (TaskState::Dropped, _) | (TaskState::Unknown | TaskState::Gone, Some(Reason::Reconciliation)) => {
                Verdict::NeverRan
            }
            (TaskState::Error, _) => Verdict::Impossible,
            (TaskState::Killed, reason) if reason != Some(Reason::AgentDisconnected) => Verdict::Killed,
            (TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator, _) => Verdict::Lost,
            (_, Some(reason)) if is_loss(reason) => Verdict::Lost,
            (_, Some(Reason::MaxCompletionTimeReached)) => Verdict::Ended(Outcome::Timeout),
            (_, Some(Reason::ContainerLimitationMemory)) => Verdict::Ended(Outcome::OutOfMemory),
            _ => Verdict::Ended(Outcome::Failed),
        };
        let message = status.message.clone();
        Self { verdict, exit_code: status.exit_code, signal: status.signal, message }
    }

    /// The end of a task for which no more updates will come.
    pub(crate) fn lost(message: String) -> Self {
        Self { verdict: Verdict::Lost, exit_code: None, signal: None, message }
    }
}

/// Whether a task ended by what became of its agent.
const fn is_loss(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::AgentDraining
            | Reason::AgentRemoved
            | Reason::AgentRemovedByOperator
            | Reason::AgentRestarted
            | Reason::AgentUnknown
            | Reason::AgentDisconnected
            | Reason::ExecutorTerminated
    )
}
