//! Decides which jobs may start, and keeps the queue in line with that.
//!
//! Changes only mark their jobs. [`Batch::propagate_changes`] looks at the marked jobs after each input, in a loop, because jobs may
//! form long chains. Each index below tells exactly which other jobs a change concerns.

mod aftercorr;
mod dependents;
mod singleton;

pub(crate) use dependents::DependencyState;

use crate::{Batch, Job, job::CancelCause};
use aftercorr::AftercorrIndex;
use batch_api::{ElementId, JobId};
use dependents::Dependents;
use singleton::Singletons;
use std::collections::BTreeSet;

/// The relations between jobs, and the changes that have not been followed yet.
#[derive(Debug, Clone, Default)]
pub(crate) struct DependencyTracker {
    /// The jobs in the indexes: all that have not ended.
    indexed: BTreeSet<JobId>,
    dependents: Dependents,
    aftercorr: AftercorrIndex,
    singletons: Singletons,
    touched: BTreeSet<JobId>,
    touched_elements: BTreeSet<ElementId>,
}

impl DependencyTracker {
    /// Whether a job that has not ended depends on this one.
    pub(crate) fn is_awaited(&self, job: JobId) -> bool {
        self.dependents.on(job, None).next().is_some()
    }

    pub(crate) fn waiting_for(&self, job: JobId) -> impl Iterator<Item = JobId> {
        self.dependents.waiting_for(job)
    }

    /// Removes a job from the indexes. It enters them again with its next change, unless it has ended.
    pub(crate) fn remove(&mut self, job: &Job) {
        self.indexed.remove(&job.id);
        self.dependents.remove(job);
        self.touched.extend(self.singletons.remove(job));
        self.touched_elements.extend(self.aftercorr.awaited_of(job.id));
        self.aftercorr.remove(job);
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
    pub(crate) fn propagate_changes(&mut self) {
        loop {
            if let Some(element) = self.dependencies.touched_elements.pop_first() {
                self.notify_aftercorr(element);
                self.notify_dependents(element.job, Some(element.index));
            } else if let Some(id) = self.dependencies.touched.pop_first() {
                self.count_job(id);
                self.index(id);
                self.update_queue(id);
                self.notify_dependents(id, None);
            } else {
                return;
            }
        }
    }

    /// Adds a new or requeued job to the indexes, and removes one that has ended.
    fn index(&mut self, id: JobId) {
        let is_indexed = self.dependencies.indexed.contains(&id);
        let Some(job) = self.job(id).filter(|job| job.is_over() == is_indexed).cloned() else { return };
        self.track_secrets(&job);
        if is_indexed {
            self.dependencies.remove(&job);
            self.view.unended.remove(&id);
            self.record_end(&job);
        } else {
            self.dependencies.indexed.insert(id);
            self.view.unended.insert(id);
            self.await_dependencies(&job);
            self.dependencies.touched.extend(self.dependencies.singletons.insert(&job));
            self.await_aftercorr(&job);
        }
    }

    /// Puts a job into the queue or takes it out. Cancels it if its dependencies can never be met.
    pub(crate) fn update_queue(&mut self, id: JobId) {
        self.find_predecessor(id);
        self.count_waiting(id);
        self.check_permissions(id);
        let Some(job) = self.view.jobs.get(&id) else { return };
        if job.may_start(self.now.wall.0) && !self.view.restore.stops_queue() && !self.view.users.is_awaited {
            return self.enqueue(id);
        }
        if let Some((DependencyState::Never, dependency)) =
            job.unmet_dependency().filter(|_| !job.is_over() && !job.survives_invalid_dependency())
        {
            self.cancel_job(id, CancelCause::Dependency, &self.never_met(dependency));
        }
        self.queue.remove(id);
        self.end_waiting(id);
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
        is_due
            && !self.spec.held
            && self.lost_permission.is_none()
            && !self.lacks_secrets()
            && !self.ready.is_empty()
            && self.free_array_slots() > 0
            && self.unmet_dependency().is_none()
    }
}
