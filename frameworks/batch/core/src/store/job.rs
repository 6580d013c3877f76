//! Writes and removes the objects of a job.

use super::{Key, json};
use crate::{Batch, Cancelled, Job, job::numbers::Numbering};
use batch_api::{
    ElementId, JobId, Spec,
    listing::ranges,
    spec::{Array, InvalidArray, PLACEHOLDER},
};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, sync::Arc};

/// A job as it is stored.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredJob<'a> {
    user: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    submitter: Option<Cow<'a, str>>,
    submitted_ms: u64,
    /// Missing if `shared` has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    spec: Option<Spec>,
    /// Release 0.4 would run this description without its parts. It finds no `spec`, and so it refuses the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shared: Option<(Spec, Vec<u64>)>,
    /// It stands beside the description, where release 0.4 ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    login: Option<batch_api::spec::Login>,
    /// Only an array of `sbatch` has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    numbering: Option<Numbering>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cancelled: Option<Cancelled>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cancelled_by: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_run: Option<JobId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    submission: Option<String>,
    /// The indices of the elements that are held by themselves.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    held_elements: String,
    /// Whether an administrator holds the whole job.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    admin_held: bool,
    /// The indices of the elements that an administrator holds by themselves.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    admin_held_elements: String,
}

impl<'a> StoredJob<'a> {
    /// `spec` lacks the shared parts with these numbers.
    pub(super) fn new(job: &'a Job, spec: Spec, parts: Vec<u64>) -> Self {
        let (spec, shared) = if parts.is_empty() { (Some(spec), None) } else { (None, Some((spec, parts))) };
        Self {
            user: Cow::Borrowed(&job.user),
            submitter: job.submitter.as_deref().map(Cow::Borrowed),
            submitted_ms: job.submitted_ms,
            spec,
            shared,
            login: job.spec.login,
            numbering: job.numbered_array().map(|_| job.numbering),
            cancelled: job.cancelled.clone(),
            cancelled_by: job.cancelled_by,
            next_ms: job.next_ms,
            last_run: job.last_run,
            submission: job.submission.clone(),
            held_elements: ranges(&job.held_elements.iter().copied().collect::<Vec<_>>()),
            admin_held: job.admin_holds.all,
            admin_held_elements: ranges(&job.admin_holds.elements.iter().copied().collect::<Vec<_>>()),
        }
    }

    /// Takes the description out, with the numbers of the shared parts that it lacks.
    pub(super) fn take_spec(&mut self) -> Option<(Spec, Vec<u64>)> {
        self.shared.take().or(self.spec.take().map(|spec| (spec, Vec::new())))
    }

    /// The job without its elements. Call [`Job::count_cancelled`] once it has them.
    pub(super) fn into_job(self, id: JobId, spec: Spec) -> Result<Job, InvalidArray> {
        let mut job = Job::new(id, self.user.into_owned(), self.submitted_ms, Spec { login: self.login, ..spec });
        if job.numbered_array().is_some() {
            job.numbering = self.numbering.unwrap_or_default();
        }
        job.cancelled = self.cancelled;
        job.cancelled_by = self.cancelled_by;
        job.submitter = self.submitter.map(Into::into);
        job.submission = self.submission;
        job.next_ms = self.next_ms;
        job.last_run = self.last_run;
        if !self.held_elements.is_empty() {
            self.held_elements.parse::<Array>()?.indices().for_each(|index| job.set_held(index, true));
        }
        job.admin_holds.all = self.admin_held;
        if !self.admin_held_elements.is_empty() {
            job.admin_holds.elements = self.admin_held_elements.parse::<Array>()?.indices().collect();
        }
        Ok(job)
    }
}

impl Job {
    /// Counts the elements that were cancelled with a stored job. Only its stored elements show which have started.
    pub(super) fn count_cancelled(&mut self) {
        if let Some(cancelled) = self.cancelled.take() {
            self.cancel(cancelled);
        }
    }
}

impl Batch {
    /// Writes a job as it is shown, without its elements.
    pub(crate) fn store_job(&mut self, id: JobId) {
        let shares = if self.sizes.has(id) { self.shared.is_used_by(id) } else { self.is_short_of_room() };
        self.store_job_as(id, shares);
    }

    pub(super) fn store_job_as(&mut self, id: JobId, shares: bool) {
        let has_script = self.sizes.has(id) && !self.shared.is_used_by(id);
        let (mut spec, parts) = self.share_parts(id, shares);
        let Some(job) = self.job(id).cloned() else { return };
        let script_bytes = spec.long_script().map(str::len);
        if let Some(script) = spec.script.as_mut().filter(|_| script_bytes.is_some()) {
            let script = std::mem::replace(script, PLACEHOLDER.into());
            if !has_script {
                self.outbox.put(&Key::Script(id), script.as_bytes().to_vec());
            }
        }
        let record = json(&StoredJob::new(&job, spec, parts));
        self.count_record(id, record.len() + script_bytes.unwrap_or(0));
        self.outbox.put(&Key::Job(id), record);
    }

    /// Takes a job that has ended out of the view and the store.
    pub(super) fn remove_job(&mut self, id: JobId) {
        let Some(job) = self.hide_job(id) else { return };
        self.outbox.remove(&Key::Job(id));
        if job.spec.long_script().is_some() {
            self.outbox.remove(&Key::Script(id));
        }
        for index in job.elements.keys() {
            self.outbox.remove(&Key::Element(ElementId { job: id, index: *index }));
        }
        self.release_parts(id);
        self.count_job(id);
    }

    pub(super) fn show_job(&mut self, job: Arc<Job>) {
        self.submissions.extend(job.submission.clone().map(|submission| (submission, job.id)));
        self.view.jobs.insert(job.id, job);
    }

    pub(super) fn hide_job(&mut self, id: JobId) -> Option<Arc<Job>> {
        let job = self.view.jobs.remove(&id)?;
        self.queue.remove(id);
        if let Some(submission) = &job.submission {
            self.submissions.remove(submission);
        }
        Some(job)
    }
}
