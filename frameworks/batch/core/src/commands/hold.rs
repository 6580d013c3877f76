//! Holds and releases single elements of an array. The hold of a whole job is part of its description.

use crate::{Answer, Batch, Job, JobId, Refused, spec::Array};
use std::sync::Arc;

impl Job {
    /// Whether an element is held, by itself or with its job.
    #[must_use]
    pub fn is_held(&self, index: u32) -> bool {
        self.spec.held || self.held_elements.contains(&index)
    }

    #[must_use]
    pub fn has_holds(&self) -> bool {
        self.spec.held || !self.held_elements.is_empty()
    }

    /// Whether an element waits for nothing but its job, a place, or its release.
    pub(crate) fn is_ready(&self, index: u32) -> bool {
        self.ready.contains(&index) || self.ready_when_released.contains(&index)
    }

    pub(crate) fn set_ready(&mut self, index: u32, is_ready: bool) {
        let set = if self.held_elements.contains(&index) { &mut self.ready_when_released } else { &mut self.ready };
        if is_ready {
            set.insert(index);
        } else {
            set.remove(&index);
        }
    }

    pub(crate) fn set_held(&mut self, index: u32, is_held: bool) {
        let is_ready = self.is_ready(index);
        self.set_ready(index, false);
        if is_held {
            self.held_elements.insert(index);
        } else {
            self.held_elements.remove(&index);
        }
        self.set_ready(index, is_ready);
    }

    fn hold_all(&mut self, is_held: bool) {
        self.held_elements.clear();
        self.ready.extend(std::mem::take(&mut self.ready_when_released));
        Arc::make_mut(&mut self.spec).held = is_held;
    }

    fn hold_some(&mut self, indices: &[u32], is_held: bool) {
        if self.spec.held && is_held {
            return;
        }
        if self.spec.held {
            // The other elements stay held.
            Arc::make_mut(&mut self.spec).held = false;
            self.indices().collect::<Vec<_>>().into_iter().for_each(|index| self.set_held(index, true));
        }
        indices.iter().for_each(|index| self.set_held(*index, is_held));
    }
}

impl Batch {
    /// Holds or releases a job, or some elements of its array.
    pub(crate) fn hold(&mut self, id: JobId, elements: Option<&Array>, is_held: bool) -> Result<Answer, Refused> {
        let job = self.unended_job(id)?;
        let Some(elements) = elements else {
            self.change_job(id, |job| job.hold_all(is_held));
            self.drop_held_successors(id);
            return Ok(Answer::Done(1));
        };
        if job.spec.schedule.is_some() {
            return Err(Refused::Conflict(format!("job {id} has a schedule; name elements of one of its runs")));
        }
        let indices = self.chosen(&job, elements)?;
        self.change_job(id, |job| job.hold_some(&indices, is_held));
        self.drop_held_successors(id);
        Ok(Answer::Done(elements.count()))
    }
}
