//! Every change of a job or element goes through here, which stores it, shows it and marks the job for its dependents.

use crate::{Batch, Element, Job, Phase, store::Key};
use batch_api::{ElementId, End, JobId, Outcome};
use std::sync::Arc;

impl Batch {
    /// A job, as it is shown.
    pub(crate) fn job(&self, id: JobId) -> Option<&Arc<Job>> {
        self.view.jobs.get(&id)
    }

    /// An element, unless it was never begun.
    pub(crate) fn element(&self, id: ElementId) -> Option<&Element> {
        self.job(id.job)?.elements.get(&id.index).map(|element| &**element)
    }

    /// Changes what is known of a job itself.
    pub(crate) fn change_job(&mut self, id: JobId, change: impl FnOnce(&mut Job)) {
        let Some(job) = self.view.jobs.get_mut(&id) else { return };
        change(Arc::make_mut(job));
        self.store_job(id);
        self.dependencies.touch(id);
    }

    /// An element is this from now on.
    pub(crate) fn put_element(&mut self, id: ElementId, element: Element) {
        self.account(id, &element);
        self.notify(id, &element);
        self.outbox.put(&Key::Element(id), crate::store::element(&element));
        self.dependencies.touch_element(id);
        self.show_element(id, element);
    }

    /// The same without storing it: what it says of its tasks' state is reported again.
    pub(crate) fn show_element(&mut self, id: ElementId, element: Element) {
        if let Some(job) = self.view.job_mut(id.job) {
            self.end_times.replace(id, &job.spec, job.elements.get(&id.index).map(Arc::as_ref), &element);
            job.put(id.index, element);
        }
    }

    /// An element may be begun as soon as its job may, or no more.
    pub(crate) fn set_ready(&mut self, id: ElementId, is_ready: bool) {
        let Some(job) = self.view.jobs.get_mut(&id.job).filter(|job| job.is_ready(id.index) != is_ready) else {
            return;
        };
        Arc::make_mut(job).set_ready(id.index, is_ready);
        self.dependencies.touch(id.job);
    }

    /// An element that does not run is over.
    pub(crate) fn cancel_element(&mut self, id: ElementId, why: &str) {
        let before = self.element(id).cloned().unwrap_or(Element::new(self.now.wall.0));
        let end = End {
            outcome: Outcome::Cancelled,
            at_ms: self.now.wall.0,
            exit_code: None,
            signal: None,
            message: why.to_owned(),
        };
        self.put_element(id, Element { phase: Phase::Over, end: Some(end), ..before });
    }
}
