//! Decides which jobs may start, and keeps the queue in line with that.
//!
//! Changes only mark their jobs. [`Batch::follow`] looks at the marked jobs after each input, in a loop, because jobs may
//! form long chains. Each index below tells exactly which other jobs a change concerns.

mod aftercorr;
mod dependents;
mod singleton;

pub(crate) use dependents::Standing;

use crate::{Batch, ElementId, Job, JobId};
use aftercorr::Counterparts;
use dependents::Dependents;
use singleton::Namesakes;
use std::collections::BTreeSet;

/// The relations between jobs, and the changes that have not been followed yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct Waiting {
    /// The jobs in the indexes: all that have not ended.
    indexed: BTreeSet<JobId>,
    dependents: Dependents,
    counterparts: Counterparts,
    namesakes: Namesakes,
    touched: BTreeSet<JobId>,
    touched_elements: BTreeSet<ElementId>,
}

impl Waiting {
    /// Whether a job that has not ended depends on this one.
    pub(crate) fn is_awaited(&self, job: JobId) -> bool {
        self.dependents.on(job, None).next().is_some()
    }

    /// Removes a job from the indexes. It enters them again with its next change, unless it has ended.
    pub(crate) fn remove(&mut self, job: &Job) {
        self.indexed.remove(&job.id);
        self.dependents.remove(job);
        self.touched.extend(self.namesakes.remove(job));
        self.touched_elements.extend(self.counterparts.awaited_of(job.id));
        self.counterparts.remove(job);
    }

    /// Marks a job as changed.
    pub(crate) fn touch(&mut self, job: JobId) {
        self.touched.insert(job);
    }

    /// Marks an element and its job as changed.
    pub(crate) fn touch_element(&mut self, element: ElementId) {
        if self.is_awaited(element.job) {
            self.touched_elements.insert(element);
        }
        self.touch(element.job);
    }
}

impl Batch {
    /// Follows all changes to the jobs that they concern.
    pub(crate) fn follow(&mut self) {
        loop {
            if let Some(element) = self.waiting.touched_elements.pop_first() {
                self.tell_counterparts(element);
                self.tell_dependents(element.job, Some(element.index));
            } else if let Some(id) = self.waiting.touched.pop_first() {
                self.index(id);
                self.file(id);
                self.tell_dependents(id, None);
            } else {
                return;
            }
        }
    }

    /// Adds a new or requeued job to the indexes, and removes one that has ended.
    fn index(&mut self, id: JobId) {
        let is_indexed = self.waiting.indexed.contains(&id);
        let Some(job) = self.job(id).filter(|job| job.is_over() == is_indexed).cloned() else { return };
        if is_indexed {
            self.waiting.remove(&job);
            self.view.unended.remove(&id);
            self.record_end(&job);
        } else {
            self.waiting.indexed.insert(id);
            self.view.unended.insert(id);
            self.await_dependencies(&job);
            self.waiting.touched.extend(self.waiting.namesakes.insert(&job));
            self.await_counterparts(&job);
        }
    }

    /// Puts a job into the queue or takes it out. Cancels it if its dependencies can never be met.
    pub(crate) fn file(&mut self, id: JobId) {
        self.find_predecessor(id);
        let Some(job) = self.view.jobs.get(&id) else { return };
        if job.may_start(self.now.wall.0) && !self.view.restore.stops_queue() {
            self.has_news |= self.queue.insert(job);
            return;
        }
        if let Some((Standing::Never, dependency)) =
            job.obstacle().filter(|_| !job.is_over() && !job.survives_invalid_dependency())
        {
            self.cancel_job(id, &self.never_met(dependency));
        }
        self.queue.remove(id);
        self.view.expected.take_if(|(job, _)| *job == id);
        self.view.reserved_for.take_if(|job| *job == id);
    }
}

impl Job {
    /// Whether the job keeps waiting if a dependency can never be met.
    pub(crate) fn survives_invalid_dependency(&self) -> bool {
        self.spec.slurm.as_ref().is_some_and(|slurm| slurm.survives_invalid_dependency)
    }

    /// Whether the job waits for nothing but resources at this time, in milliseconds since 1970.
    #[must_use]
    pub fn may_start(&self, now_ms: u64) -> bool {
        let is_due = self.spec.begin_ms.is_none_or(|begin| begin <= now_ms) && self.spec.schedule.is_none();
        is_due && !self.spec.held && !self.ready.is_empty() && self.room() > 0 && self.obstacle().is_none()
    }
}
