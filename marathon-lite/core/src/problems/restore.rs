//! Reports a restore, and the running tasks that marathon-lite killed because its store lacks them.

use crate::{app::PathId, scheduler::View};
use imbl::OrdSet;
use proto_types::{
    TaskId,
    problem::{Problem, ProblemKind, Severity},
    time::Wall,
    wording::count,
};

/// The most tasks that are remembered.
const KILLED_MAX: usize = 10_000;

/// The most tasks that the problem names.
const NAMED_MAX: usize = 5;

/// Unknown tasks do not prove a restore, so they are only reported for this long, in milliseconds.
const UNKNOWN_TASKS_MS: u64 = 3_600_000;

/// What an operator has not confirmed yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Restore {
    /// When the store was restored. None: no restore is known.
    pub(crate) restored: Option<Wall>,
    pub(crate) holds_balancers: bool,
    killed: OrdSet<TaskId>,
    last_kill: Wall,
}

impl View {
    pub(super) fn restore_problem(&self, now: Wall) -> Option<Problem> {
        let mut problem = self.restore.problem(now)?;
        let has_later_release = |app: &&PathId| self.reservations.later_release(app).is_some();
        let apps: Vec<&str> = self.reservations.apps().filter(has_later_release).map(PathId::as_str).collect();
        if !apps.is_empty() {
            problem.reason = format!(
                "{} A later release than the backup's has used the volumes of {}. Deploy that release again first, or \
                 the remedy starts the older one on its data.",
                problem.reason,
                apps.join(", ")
            );
        }
        Some(problem)
    }
}

impl Restore {
    /// Whether load balancers and DNS servers have to keep what they know, because it may serve better than the instances
    /// of the backup.
    #[must_use]
    pub const fn holds_balancers(&self) -> bool {
        self.holds_balancers
    }

    /// Ends the report. Returns whether the store was marked as restored.
    pub(crate) fn confirm(&mut self) -> bool {
        std::mem::replace(self, Self { holds_balancers: self.holds_balancers, ..Self::default() }).restored.is_some()
    }

    /// Notes a running task that is not in the store.
    pub(crate) fn note_killed(&mut self, task: &TaskId, now: Wall) {
        if self.problem(now).is_none() {
            self.killed.clear();
        }
        if self.killed.len() < KILLED_MAX {
            self.killed.insert(task.clone());
        }
        self.last_kill = now;
    }

    /// The problem, unless there is nothing to report.
    #[must_use]
    pub fn problem(&self, now: Wall) -> Option<Problem> {
        let (title, cause) = match self.restored {
            Some(_) => (
                "The apps were restored from a backup",
                "Changes of apps and pods since the backup are lost. The release starts the run-once apps that had not ended.",
            ),
            None if !self.killed.is_empty() && now.0 < self.last_kill.0 + UNKNOWN_TASKS_MS => (
                "marathon-lite killed tasks that it does not know",
                "Either its state was restored from a copy, or it gave these tasks up while their agent was away.",
            ),
            None => return None,
        };
        Some(Problem {
            kind: ProblemKind::Restored,
            severity: Severity::Warning,
            since: self.restored.unwrap_or(self.last_kill),
            subjects: Vec::new(),
            title: title.to_owned(),
            reason: format!("{cause}{}", self.describe_killed()),
            remedy: "proffer backup release".to_owned(),
        })
    }

    fn describe_killed(&self) -> String {
        if self.killed.is_empty() {
            return String::new();
        }
        let named: Vec<&str> = self.killed.iter().take(NAMED_MAX).map(TaskId::as_str).collect();
        let among = if self.killed.len() > NAMED_MAX { ", among them" } else { ":" };
        let tasks = count(self.killed.len() as u64, "task");
        format!(" marathon-lite stops {tasks} that its state lacks{among} {}.", named.join(", "))
    }
}
