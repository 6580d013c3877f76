//! How and when one task of an attempt ended.

use batch_api::{Outcome, slurm::TerminationReport};
use proto_types::{TaskState, TaskStatus, status::Reason};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TaskEnd {
    pub(crate) verdict: Verdict,
    pub(crate) exit_code: Option<i32>,
    pub(crate) signal: Option<i32>,
    pub(crate) message: String,
    /// When it ended by the framework's clock, in milliseconds since 1970. For a loss, this is when it was noticed.
    pub(crate) at_ms: u64,
    /// Whether the task's agent has reported it. Otherwise the master or the framework has concluded it.
    pub(crate) is_from_agent: bool,
    /// Whether the kernel killed one of its processes for lack of memory.
    pub(crate) had_oom_kill: bool,
    pub(crate) report: TerminationReport,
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
    /// It was killed on an agent that drains.
    Drained,
    /// The master has stopped it for another role's guarantee.
    Reclaimed,
    /// It is over with this; a failure may be tried again.
    Ended(Outcome),
    /// It can never run as it is described.
    Impossible,
}

impl TaskEnd {
    /// What the update with a task's end means. `at_ms` is the update's time by the framework's clock.
    pub(crate) fn of(status: &TaskStatus, at_ms: u64) -> Self {
        Self {
            verdict: Verdict::of(status),
            exit_code: status.exit_code,
            signal: status.signal,
            message: status.message.clone(),
            at_ms,
            is_from_agent: is_from_agent(status),
            had_oom_kill: status.reason == Some(Reason::ContainerLimitationMemory),
            report: TerminationReport::of(status),
        }
    }

    /// An end that no update has reported.
    pub(crate) fn concluded(verdict: Verdict, message: String, at_ms: u64) -> Self {
        Self {
            verdict,
            exit_code: None,
            signal: None,
            message,
            at_ms,
            is_from_agent: false,
            had_oom_kill: false,
            report: TerminationReport::default(),
        }
    }

    /// When it ended. None: only the time at which that was noticed is known.
    pub(crate) fn time_ms(&self) -> Option<u64> {
        (self.is_from_agent && self.verdict != Verdict::Lost).then_some(self.at_ms)
    }

    pub(crate) fn is_success(&self) -> bool {
        self.verdict == Verdict::Succeeded && !self.had_oom_kill
    }

    /// Whether the task's program ended by itself, and not because something stopped it.
    pub(crate) const fn is_own(&self) -> bool {
        matches!(self.verdict, Verdict::Succeeded | Verdict::Ended(Outcome::Failed))
    }
}

impl Verdict {
    fn of(status: &TaskStatus) -> Self {
        match (status.state, status.reason) {
            (_, Some(Reason::ContainerPreempted)) => Self::Reclaimed,
            (TaskState::Finished, _) => Self::Succeeded,
            (TaskState::Running, _) if status.exit_code == Some(0) => Self::Succeeded,
            // What the master and the task's agent know nothing of was stored, and never launched.
            (TaskState::Dropped, _) | (TaskState::Unknown | TaskState::Gone, Some(Reason::Reconciliation)) => {
                Self::NeverRan
            }
            (TaskState::Error, _) => Self::Impossible,
            (TaskState::Killed, Some(Reason::AgentDraining)) => Self::Drained,
            (TaskState::Killed, reason) if reason != Some(Reason::AgentDisconnected) => Self::Killed,
            (TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator, _) => Self::Lost,
            (_, Some(reason)) if is_loss(reason) => Self::Lost,
            (_, Some(Reason::MaxCompletionTimeReached)) => Self::Ended(Outcome::Timeout),
            _ => Self::Ended(Outcome::Failed),
        }
    }
}

/// Whether an update says that the task's program has exited by itself, and that its epilog runs. An answer to a
/// reconciliation does not count, because it lacks the reason.
pub(super) fn is_exit_before_epilog(status: &TaskStatus) -> bool {
    let has_exited = status.exit_code.is_some() || status.signal.is_some();
    status.state == TaskState::Running && status.sequence != 0 && has_exited
}

/// Whether the task's agent has seen this state, although a master may repeat it.
pub(super) const fn is_from_agent(status: &TaskStatus) -> bool {
    matches!(status.state, TaskState::Running | TaskState::Finished | TaskState::Failed | TaskState::Killed)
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
