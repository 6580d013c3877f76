//! The state of an attempt's tasks. It is not stored, because the master reports it again.

use super::{result::Ends, task_end::TaskEnd};
use batch_api::slurm::ScriptFailure;
use proto_types::{
    TaskId, TaskState, TaskStatus,
    status::Source,
    time::{Monotonic, Wall},
};
use std::collections::BTreeMap;

/// The tasks of an element that is being launched or runs.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Attempt {
    pub(crate) ranks: Vec<RankState>,
    /// The terminal updates of tasks: acknowledged when what follows from them is stored.
    pub(crate) terminal_updates: Vec<TaskStatus>,
    /// The updates that have announced an epilog, by rank. They are acknowledged with the terminal ones.
    pub(crate) exit_updates: BTreeMap<u32, TaskStatus>,
    pub(crate) ends: Ends,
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
    /// The failure that its supervisor has sent in a request. Agents of release 0.5 have no other way.
    pub(crate) sent_failure: Option<ScriptFailure>,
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

impl Attempt {
    /// An attempt with so many tasks.
    pub(crate) fn new(ranks: usize, cost: f64) -> Self {
        Self {
            ranks: vec![RankState::Launched; ranks],
            terminal_updates: Vec::new(),
            exit_updates: BTreeMap::new(),
            ends: Ends::new(ranks),
            killed: None,
            controlled: None,
            drop_asked: None,
            cost,
            counted_from_ms: 0,
            started: None,
            ends_chain: None,
            chain: None,
            is_followed: false,
            sent_failure: None,
            is_taken_over: false,
            least_pause: std::time::Duration::ZERO,
            store_at: None,
        }
    }

    pub(crate) fn end(&mut self, rank: usize, end: TaskEnd) {
        self.ranks[rank] = RankState::Over;
        self.ends.add(rank, end);
    }

    /// Why its supervisor could not start or complete the script.
    pub(crate) fn script_failure(&self) -> Option<&ScriptFailure> {
        let reported = self.ends.first_task().and_then(|end| end.report.failure.as_ref());
        reported.or(self.sent_failure.as_ref())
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
