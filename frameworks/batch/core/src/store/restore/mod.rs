//! Keeps the queue safe after the store was restored from a backup.
//!
//! Nothing in a copy of the files says that it is a copy. But every task is stored before it is launched, so a task that
//! the store lacks proves a restore. A new leader therefore starts nothing until it has compared the store with the
//! master's [`Evidence`]. After a restore, the queue is held until an operator releases it.

mod adopt;
mod report;

use super::Key;
use crate::{Answer, Batch, Body, store, tasks::task_end::Verdict};
use batch_api::{ElementId, JobId, RankId};
use proto_types::{TaskId, TaskState, TaskStatus, status::Reason, time::Wall};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A restore skips at least this many job numbers, because lost jobs that never ran leave no trace on agents.
const NUMBERS_SKIPPED: u64 = 10_000;

/// The same for attempts, which are a part of task ids.
const ATTEMPTS_SKIPPED: u32 = 100;

/// The most entries in each list of the report.
const LISTED_MAX: usize = 1000;

/// The shell's part in finding a restore.
#[derive(Debug, Clone, PartialEq)]
pub enum RestoreCheck {
    /// The shell will send evidence whenever [`Restore::is_checking`] asks for it. This is a term's first input.
    Begin,
    Evidence(Evidence),
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Evidence {
    /// Its tasks, also those that have ended.
    pub tasks: Vec<SeenTask>,
    /// The highest job number in the history.
    pub last_job: Option<JobId>,
    /// When the registry was last restored.
    pub registry_restored: Option<Wall>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SeenTask {
    pub status: TaskStatus,
    pub host: String,
}

#[derive(Debug, Clone, Default)]
pub struct Restore {
    record: Arc<Record>,
    is_checking: bool,
    subscriptions: u64,
}

/// The stored part.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    /// Restores of the registry up to this time are dealt with, in milliseconds since 1970.
    registry_restored_ms: u64,
    /// The last job in the backup.
    last_kept: u64,
    /// The last number that the restore has skipped.
    last_skipped: u64,
    /// New attempts of jobs up to `last_skipped` have higher numbers than this.
    attempts_skipped: u32,
    /// None: the queue is not held.
    hold: Option<Hold>,
}

/// What was found since the queue is held.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Hold {
    since_ms: u64,
    /// The number of elements that started after the backup and were taken over.
    adopted: u64,
    /// Jobs that the backup lacks and that have run.
    lost_jobs: BTreeSet<JobId>,
    /// Tasks that the backup lacks and that were still running.
    killed: BTreeSet<String>,
    /// Elements that may have run and whose result is unknown.
    repeated: BTreeSet<String>,
}

/// The state of the check in one term.
#[derive(Debug, Default)]
pub(crate) struct Check {
    /// When the term began. None: the shell sends no evidence.
    began: Option<Wall>,
    has_evidence: bool,
    /// Whether an operator has released the queue. The times cannot tell, because the restore had another clock.
    was_released: bool,
    /// The last job that this term found in the store.
    pub(crate) last_recovered: Option<JobId>,
    /// The store that this term found has all usage up to this time, in milliseconds since 1970.
    pub(crate) usage_known_until_ms: u64,
    /// Answers that a task is not there. The evidence may tell how the task ended.
    absent: BTreeMap<TaskId, TaskStatus>,
    /// Last updates of tasks that are not taken over yet. Evidence that is on its way may still list them as running.
    ended: BTreeMap<TaskId, TaskStatus>,
    stored: Arc<Record>,
}

impl Restore {
    /// Whether the queue waits for an operator.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.record.hold.is_some()
    }

    /// Whether the queue waits for [`Evidence`].
    #[must_use]
    pub const fn is_checking(&self) -> bool {
        self.is_checking
    }

    /// The number of sessions with a master in this term. Before each one, the registry may have been restored.
    #[must_use]
    pub const fn subscriptions(&self) -> u64 {
        self.subscriptions
    }

    /// Whether this job has come back from a backup.
    #[must_use]
    pub fn has_restored(&self, job: JobId) -> bool {
        job.0 <= self.record.last_kept
    }

    /// Whether this job was submitted between the backup and its restore. The archive may still have it.
    pub(crate) fn has_lost(&self, job: JobId) -> bool {
        self.record.last_kept < job.0 && job.0 <= self.record.last_skipped
    }

    /// Whether the last restore came after the start of this attempt.
    pub(crate) fn came_after(&self, job: JobId, attempt: u32) -> bool {
        self.has_restored(job) && attempt <= self.record.attempts_skipped
    }

    pub(crate) fn stops_queue(&self) -> bool {
        self.is_checking || self.is_held()
    }

    pub(crate) const fn note_subscription(&mut self) {
        self.subscriptions += 1;
    }

    /// The number of the attempt that follows this one.
    pub(crate) fn next_attempt(&self, job: JobId, last: u32) -> u32 {
        1 + if job.0 <= self.record.last_skipped { last.max(self.record.attempts_skipped) } else { last }
    }
}

impl Batch {
    pub(crate) fn recover_restore(&mut self, record: Record) {
        self.view.restore.record = Arc::new(record);
        self.restore_check.stored = Arc::clone(&self.view.restore.record);
    }

    /// Stores the record if it has changed.
    pub(crate) fn store_restore(&mut self) {
        let record = &self.view.restore.record;
        if !Arc::ptr_eq(record, &self.restore_check.stored) {
            self.outbox.put(&Key::Restore, store::json(&**record));
            self.restore_check.stored = Arc::clone(record);
        }
    }

    pub(crate) fn on_restore_check(&mut self, check: RestoreCheck) {
        match check {
            RestoreCheck::Begin => {
                self.restore_check.began = Some(self.now.wall);
                self.set_checking(self.view.framework.is_some());
            }
            RestoreCheck::Evidence(evidence) => self.on_evidence(evidence),
        }
    }

    fn on_evidence(&mut self, Evidence { mut tasks, last_job, registry_restored }: Evidence) {
        if let Some(at) = registry_restored.filter(|at| at.0 > self.view.restore.record.registry_restored_ms) {
            // Only a leader that was there before the restore knows that its own state is current.
            let is_known =
                self.restore_check.has_evidence || self.restore_check.was_released || self.view.restore.is_held();
            if self.view.restore.is_checking && !is_known {
                self.hold_queue();
            }
            self.record_mut().registry_restored_ms = at.0;
        }
        if let Some(job) = last_job.filter(|job| *job > self.last_job_id) {
            self.skip_past(job, 0);
        }
        for task in &mut tasks {
            if let Some(last) = self.restore_check.ended.remove(&task.status.task)
                && !task.status.state.is_terminal()
            {
                task.status = TaskStatus { agent: task.status.agent.take(), ..last };
            }
        }
        self.compare(tasks);
        self.restore_check.has_evidence = true;
        for status in std::mem::take(&mut self.restore_check.absent).into_values() {
            self.end_absent(&status);
        }
        self.set_checking(false);
    }

    /// Looks at an update for signs of a restore. Returns whether the update has to wait for the next evidence.
    pub(crate) fn awaits_evidence(&mut self, status: &TaskStatus) -> bool {
        let Some(id) = RankId::of(&status.task) else { return false };
        if is_absent(status) {
            let is_inherited = self.is_inherited(id);
            if is_inherited {
                self.restore_check.absent.insert(status.task.clone(), status.clone());
                self.set_checking(true);
            }
            return is_inherited;
        }
        if !self.is_missing(id) {
            return false;
        }
        self.note_missing(id);
        let may_adopt = self.restore_check.began.is_some() && self.backed_up_job(id.element).is_some();
        if may_adopt {
            if status.state.is_terminal() {
                self.restore_check.ended.insert(status.task.clone(), status.clone());
            }
            self.set_checking(true);
        } else {
            self.report_unadopted(id, status);
        }
        may_adopt
    }

    /// Whether this is a current task that an earlier leader has launched, and the shell sends evidence.
    fn is_inherited(&self, id: RankId) -> bool {
        let began = self.restore_check.began.zip(self.element(id.element));
        began.is_some_and(|(began, element)| element.begun_ms < began.0) && self.is_current(id)
    }

    /// Whether this task was launched, but is not in the store.
    fn is_missing(&self, id: RankId) -> bool {
        let job = id.element.job;
        match self.job(job) {
            Some(_) => self.element(id.element).map_or(0, |element| element.attempt) < id.attempt,
            None => job > self.last_job_id || self.view.restore.has_lost(job),
        }
    }

    /// A missing task proves a restore, unless the last known one explains it.
    fn note_missing(&mut self, id: RankId) {
        let job = id.element.job;
        let record = &self.view.restore.record;
        if job.0 > record.last_skipped || (self.job(job).is_some() && id.attempt > record.attempts_skipped) {
            self.skip_past(job, id.attempt);
        }
    }

    /// Holds the queue, and continues well above this job number and attempt.
    fn skip_past(&mut self, job: JobId, attempt: u32) {
        let is_new = !self.view.restore.is_held();
        if is_new {
            let since_ms = self.now.wall.0;
            let last = self.last_job_id.0;
            let record = self.record_mut();
            record.hold = Some(Hold { since_ms, ..Hold::default() });
            record.last_kept = last;
            self.note_restore_gap(self.restore_check.usage_known_until_ms);
            self.mark_all_jobs();
        }
        if is_new || job > self.last_job_id {
            let known = job.max(self.last_job_id).0;
            self.last_job_id = JobId(known.div_ceil(NUMBERS_SKIPPED).saturating_add(1).saturating_mul(NUMBERS_SKIPPED));
            self.outbox.put(&Key::Last, self.last_job_id.to_string().into_bytes());
        }
        let last = self.last_job_id.0;
        let record = self.record_mut();
        record.last_skipped = last;
        if is_new || attempt > record.attempts_skipped {
            let known = attempt.max(record.attempts_skipped);
            record.attempts_skipped =
                known.div_ceil(ATTEMPTS_SKIPPED).saturating_add(1).saturating_mul(ATTEMPTS_SKIPPED);
        }
    }

    /// The store is known to be restored.
    pub(crate) fn hold_queue(&mut self) {
        // A backup may have been taken while the queue was held, and numbers were used after that.
        self.record_mut().hold = None;
        let elements = self.view.unended().flat_map(|job| job.elements.values());
        self.skip_past(self.last_job_id, elements.map(|element| element.attempt).max().unwrap_or(0));
    }

    pub(crate) fn release_queue(&mut self) -> Answer {
        if !self.view.restore.is_held() {
            return Answer::Done(0);
        }
        self.restore_check.was_released = true;
        let now_ms = self.now.wall.0;
        let record = self.record_mut();
        record.hold = None;
        record.registry_restored_ms = record.registry_restored_ms.max(now_ms);
        self.mark_all_jobs();
        Answer::Done(1)
    }

    /// Ends a task that its agent does not have, and of which the master knows no result.
    fn end_absent(&mut self, status: &TaskStatus) {
        let Some(id) = RankId::of(&status.task).filter(|id| self.is_current(*id)) else { return };
        let record = &self.view.restore.record;
        if id.element.job.0 > record.last_skipped || id.attempt > record.attempts_skipped {
            return self.end_rank(id, self.end_in(id, status));
        }
        self.report_repeated(id.element);
        let message = "it ended after the backup that was restored, and its result is unknown".to_owned();
        self.conclude_end(id, Verdict::Lost, message);
    }

    /// Kills a missing task that was not taken over, and notes it for the operator.
    fn kill_unadopted(&mut self, id: RankId, status: &TaskStatus) {
        self.report_unadopted(id, status);
        if !status.state.is_terminal() {
            self.outbox.push(Body::Kill(vec![status.task.clone()], proto_types::KillPolicy::default()));
        }
    }

    fn report_unadopted(&mut self, id: RankId, status: &TaskStatus) {
        let is_lost = self.backed_up_job(id.element).is_none();
        let Some(hold) = self.hold_mut() else { return };
        if is_lost && hold.lost_jobs.len() < LISTED_MAX {
            hold.lost_jobs.insert(id.element.job);
        }
        if !status.state.is_terminal() && hold.killed.len() < LISTED_MAX {
            hold.killed.insert(status.task.to_string());
        }
    }

    fn report_repeated(&mut self, id: ElementId) {
        let title = self.job(id.job).map(|job| job.title(id.index));
        if let Some(hold) = self.hold_mut().filter(|hold| hold.repeated.len() < LISTED_MAX) {
            hold.repeated.extend(title);
        }
    }

    fn set_checking(&mut self, is_checking: bool) {
        if std::mem::replace(&mut self.view.restore.is_checking, is_checking) != is_checking {
            self.mark_all_jobs();
        }
    }

    /// Has all jobs leave or enter the queue.
    fn mark_all_jobs(&mut self) {
        self.view.unended.iter().for_each(|job| self.dependencies.touch(*job));
    }

    fn record_mut(&mut self) -> &mut Record {
        Arc::make_mut(&mut self.view.restore.record)
    }

    fn hold_mut(&mut self) -> Option<&mut Hold> {
        if self.view.restore.is_held() { self.record_mut().hold.as_mut() } else { None }
    }
}

/// Whether the master only says that it does not have the task.
fn is_absent(status: &TaskStatus) -> bool {
    matches!(status.state, TaskState::Unknown | TaskState::Gone) && status.reason == Some(Reason::Reconciliation)
}
