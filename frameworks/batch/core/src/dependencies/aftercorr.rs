//! `aftercorr`: each element of an array waits for the elements with the same index in other arrays.

use super::DependencyState;
use crate::{Batch, ElementId, Job, JobId, Outcome};
use std::collections::{BTreeMap, BTreeSet};

/// The elements that wait for corresponding elements.
#[derive(Debug, Clone, Default)]
pub(super) struct AftercorrIndex {
    /// Pairs of an unfinished element and a job whose element of the same index waits for it.
    awaited: BTreeSet<(ElementId, JobId)>,
    /// The number of unfinished corresponding elements of each waiting element.
    missing: BTreeMap<ElementId, u32>,
}

impl AftercorrIndex {
    /// The elements of a job that others wait for.
    pub(super) fn awaited_of(&self, job: JobId) -> impl Iterator<Item = ElementId> {
        let from = self.awaited.range((ElementId { job, index: 0 }, JobId(0))..);
        from.map(|(element, _)| *element).take_while(move |element| element.job == job)
    }

    /// Removes the waiting elements of a job.
    pub(super) fn remove(&mut self, job: &Job) {
        let all = ElementId { job: job.id, index: 0 }..=ElementId { job: job.id, index: u32::MAX };
        let others = job.spec.dependency.aftercorr_jobs();
        for (ElementId { index, .. }, _) in self.missing.extract_if(all, |_, _| true) {
            for other in &others {
                self.awaited.remove(&(ElementId { job: *other, index }, job.id));
            }
        }
    }
}

impl Batch {
    /// Holds back the elements of a job until their corresponding elements have succeeded.
    pub(super) fn await_aftercorr(&mut self, job: &Job) {
        let others = job.spec.dependency.aftercorr_jobs();
        if others.is_empty() || job.cancelled.is_some() {
            return;
        }
        for index in job.indices().filter(|index| !job.elements.contains_key(index)) {
            let id = ElementId { job: job.id, index };
            for counterpart in others.iter().map(|other| ElementId { job: *other, index }) {
                match self.success_of(counterpart) {
                    DependencyState::Met => {}
                    DependencyState::Never if !job.survives_invalid_dependency() => {
                        self.cancel_dependent(id, counterpart)
                    }
                    DependencyState::Open | DependencyState::Never => {
                        self.dependencies.aftercorr.awaited.insert((counterpart, job.id));
                        *self.dependencies.aftercorr.missing.entry(id).or_default() += 1;
                        self.set_ready(id, false);
                    }
                }
            }
        }
    }

    /// Releases or cancels the elements that wait for this one, if it has ended.
    pub(super) fn notify_aftercorr(&mut self, ended: ElementId) {
        let pairs = (ended, JobId(0))..=(ended, JobId(u64::MAX));
        if self.dependencies.aftercorr.awaited.range(pairs.clone()).next().is_none() {
            return;
        }
        let state = self.success_of(ended);
        if state == DependencyState::Open {
            return;
        }
        for (_, job) in self.dependencies.aftercorr.awaited.extract_if(pairs, |_| true).collect::<Vec<_>>() {
            let id = ElementId { job, index: ended.index };
            if state == DependencyState::Never && self.job(job).is_some_and(|job| job.survives_invalid_dependency()) {
                // The corresponding element may be requeued.
                self.dependencies.aftercorr.awaited.insert((ended, job));
                continue;
            }
            let missing = self.dependencies.aftercorr.missing.remove(&id).unwrap_or(1) - 1;
            if missing > 0 {
                self.dependencies.aftercorr.missing.insert(id, missing);
            }
            if state == DependencyState::Never {
                self.cancel_dependent(id, ended);
            } else if missing == 0 && self.is_untouched(id) {
                self.set_ready(id, true);
            }
        }
    }

    fn cancel_dependent(&mut self, id: ElementId, ElementId { job, index }: ElementId) {
        if self.is_untouched(id) {
            self.cancel_element(
                id,
                &format!("aftercorr:{job} can never be met, because {job}_{index} did not succeed"),
            );
        }
    }

    /// Whether an element has neither started nor been cancelled.
    fn is_untouched(&self, id: ElementId) -> bool {
        self.job(id.job).is_some_and(|job| job.cancelled.is_none() && !job.elements.contains_key(&id.index))
    }

    fn success_of(&self, id: ElementId) -> DependencyState {
        match self.element(id).and_then(crate::Element::outcome) {
            Some(Outcome::Completed) => DependencyState::Met,
            Some(_) => DependencyState::Never,
            // It was cancelled before it started, or the array has no such index.
            None if self.job(id.job).is_none_or(|job| job.is_over() || !job.has(id.index)) => DependencyState::Never,
            None => DependencyState::Open,
        }
    }
}
