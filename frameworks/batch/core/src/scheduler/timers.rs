//! Handles retry delays, begin times and cron schedules. A scheduled job submits a copy of itself at each of its times.

use crate::{Batch, Element, Job, Phase, job::CancelCause, store::Key};
use batch_api::{ElementId, JobId, Spec};
use std::sync::Arc;

impl Batch {
    /// An element waits to be begun again, from this time on.
    pub(crate) fn retry_at(&mut self, id: ElementId, element: Element, not_before_ms: u64) {
        self.put_element(id, Element { phase: Phase::Waiting { not_before_ms }, earlier: None, ..element });
        if not_before_ms <= self.now.wall.0 {
            self.set_ready(id, true);
        } else {
            self.queue.wake_at(not_before_ms, id);
        }
    }

    /// The time of an element, or of its job, has come.
    pub(crate) fn on_timer(&mut self, id: ElementId) {
        let now = self.now.wall.0;
        let is_due =
            |element: &Element| matches!(element.phase, Phase::Waiting { not_before_ms } if not_before_ms <= now);
        if self.element(id).is_some_and(is_due) && !self.awaits_counterpart(id) {
            self.set_ready(id, true);
        }
        self.submit_again(id.job);
        self.dependencies.touch_element(id);
    }

    /// A job is there from now on.
    pub(crate) fn add_job(&mut self, user: String, submitter: Option<String>, spec: Spec) -> JobId {
        let id = JobId(self.last_job_id.0 + 1);
        let job = Job { submitter, ..Job::new(id, user, self.now.wall.0, spec) };
        self.last_job_id = job.last_number();
        self.outbox.put(&Key::Last, self.last_job_id.to_string().into_bytes());
        if let Some(begin) = job.spec.begin_ms {
            self.queue.wake_at(begin, ElementId { job: id, index: 0 });
        }
        self.record_submission(&job);
        self.view.statistics.submitted += 1;
        self.view.jobs.insert(id, Arc::new(job));
        self.store_job(id);
        self.await_next_time(id);
        self.dependencies.touch(id);
        id
    }

    /// Submits another job like one whose time has come. A time is left out while the run before goes on.
    fn submit_again(&mut self, id: JobId) {
        let Some(job) = self.job(id).cloned() else { return };
        if job.is_over() || job.next_ms.is_none_or(|next| next > self.now.wall.0) {
            return;
        }
        let goes_on = job.last_run.and_then(|last| self.job(last)).is_some_and(|last| !last.is_over());
        if !goes_on && !job.spec.held && job.lost_permission.is_none() {
            let plain = Spec { schedule: None, ..(*job.spec).clone() };
            // The policy may be newer than the schedule. A run that it refuses keeps the names that it has.
            let mut completed = plain.clone();
            let spec =
                if self.view.complete(&job.user, &mut completed, self.now.wall.0).is_ok() { completed } else { plain };
            let run = self.add_job(job.user.clone(), job.submitter.clone(), spec);
            self.change_job(id, |job| job.last_run = Some(run));
        }
        self.await_next_time(id);
    }

    /// Waits for the next time of a job that has some.
    fn await_next_time(&mut self, id: JobId) {
        let Some(schedule) = self.job(id).and_then(|job| job.spec.schedule.clone()) else { return };
        let next = schedule.next(self.now.wall.0);
        self.change_job(id, |job| job.next_ms = next);
        match next {
            Some(next) => self.queue.wake_at(next, ElementId { job: id, index: 0 }),
            None => self.cancel_job(id, CancelCause::ScheduleEnded, "its last scheduled time has passed"),
        }
    }
}
