//! `singleton`: a job waits for all earlier jobs of the same user and name.

use crate::{Batch, Job};
use batch_api::JobId;
use std::collections::BTreeMap;

/// The jobs that have not ended, by user and name, and whether each is a singleton.
#[derive(Debug, Clone, Default)]
pub(super) struct Singletons(BTreeMap<(String, String), BTreeMap<JobId, bool>>);

fn key(job: &Job) -> (String, String) {
    (job.user.clone(), job.spec.title().to_owned())
}

/// Only singletons have a predecessor.
fn singleton((id, is_singleton): (&JobId, &bool)) -> Option<JobId> {
    is_singleton.then_some(*id)
}

impl Singletons {
    /// Adds a job. Returns the job whose predecessor changes.
    pub(super) fn insert(&mut self, job: &Job) -> Option<JobId> {
        // A schedule never ends, so its own runs would wait forever.
        if job.spec.schedule.is_some() {
            return None;
        }
        let jobs = self.0.entry(key(job)).or_default();
        jobs.insert(job.id, job.spec.dependency.singleton);
        jobs.range(job.id..).nth(1).and_then(singleton)
    }

    /// Removes a job. Returns the job whose predecessor changes.
    pub(super) fn remove(&mut self, job: &Job) -> Option<JobId> {
        let key = key(job);
        let jobs = self.0.get_mut(&key)?;
        jobs.remove(&job.id);
        let next = jobs.range(job.id..).next().and_then(singleton);
        if jobs.is_empty() {
            self.0.remove(&key);
        }
        next
    }

    fn before(&self, job: &Job) -> Option<JobId> {
        self.0.get(&key(job))?.range(..job.id).next_back().map(|(id, _)| *id)
    }
}

impl Batch {
    /// Updates the job that a singleton waits for.
    pub(super) fn find_predecessor(&mut self, id: JobId) {
        let Some(job) = self.job(id).filter(|job| job.spec.dependency.singleton) else { return };
        let predecessor = self.dependencies.singletons.before(job);
        if job.predecessor != predecessor
            && let Some(job) = self.view.job_mut(id)
        {
            job.predecessor = predecessor;
        }
    }
}
