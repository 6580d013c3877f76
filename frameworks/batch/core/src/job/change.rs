//! Changes jobs and elements. These functions store the change, update the view, and mark the job so that its
//! dependents are checked.

use crate::{Batch, Element, Job, Phase, store::Key};
use batch_api::{ElementId, End, JobId, Outcome};
use std::sync::Arc;

impl Batch {
    /// The job with this id in the view.
    pub(crate) fn job(&self, id: JobId) -> Option<&Arc<Job>> {
        self.view.jobs.get(&id)
    }

    /// The element with this id, if it has started or ended.
    pub(crate) fn element(&self, id: ElementId) -> Option<&Element> {
        self.job(id.job)?.elements.get(&id.index).map(|element| &**element)
    }

    /// Changes and stores a job's own fields. Use [`Self::put_element`] for its elements.
    pub(crate) fn change_job(&mut self, id: JobId, change: impl FnOnce(&mut Job)) {
        let Some(job) = self.view.jobs.get_mut(&id) else { return };
        change(Arc::make_mut(job));
        self.store_job(id);
        self.dependencies.touch(id);
    }

    /// Replaces and stores an element, with the accounting record and the mail that the change causes.
    pub(crate) fn put_element(&mut self, id: ElementId, element: Element) {
        self.account(id, &element);
        self.notify(id, &element);
        self.outbox.put(&Key::Element(id), crate::store::element(&element));
        self.dependencies.touch_element(id);
        self.update_element_in_view(id, element);
    }

    /// Replaces an element in the view without storing it. Use this for facts that a new leader learns again from the
    /// tasks.
    pub(crate) fn update_element_in_view(&mut self, id: ElementId, element: Element) {
        if let Some(job) = self.view.job_mut(id.job) {
            self.end_times.replace(id, &job.spec, job.elements.get(&id.index).map(Arc::as_ref), &element);
            job.put(id.index, element);
        }
    }

    /// Sets whether an element only waits for its job's turn.
    pub(crate) fn set_ready(&mut self, id: ElementId, is_ready: bool) {
        let Some(job) = self.view.jobs.get_mut(&id.job).filter(|job| job.is_ready(id.index) != is_ready) else {
            return;
        };
        Arc::make_mut(job).set_ready(id.index, is_ready);
        self.dependencies.touch(id.job);
    }

    /// Ends an element that is not running as cancelled.
    pub(crate) fn cancel_element(&mut self, id: ElementId, why: &str) {
        let before = self.element(id).cloned().unwrap_or(Element::new(self.now.wall.0));
        let end = End {
            outcome: Outcome::Cancelled,
            at_ms: self.now.wall.0,
            exit_code: None,
            signal: None,
            message: why.to_owned(),
        };
        self.put_element(id, Element { phase: Phase::Over, end: Some(end), ended_while_waiting: true, ..before });
    }
}
