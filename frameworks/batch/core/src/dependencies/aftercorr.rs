//! `aftercorr`: each element of an array waits for the elements with the same index in other arrays.

use super::DependencyState;
use crate::{Batch, Job};
use batch_api::{ElementId, JobId, Outcome};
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
        if !others.is_empty() {
            job.indices().for_each(|index| self.await_counterparts(job, index, &others));
        }
    }

    /// The same for an element that has been requeued. A job that had ended enters all indexes later.
    pub(crate) fn await_aftercorr_again(&mut self, job: &Job, index: u32) {
        if self.dependencies.indexed.contains(&job.id) {
            self.await_counterparts(job, index, &job.spec.dependency.aftercorr_jobs());
        }
    }

    fn await_counterparts(&mut self, job: &Job, index: u32, others: &BTreeSet<JobId>) {
        let id = ElementId { job: job.id, index };
        for counterpart in others.iter().map(|other| ElementId { job: *other, index }) {
            match self.success_of(counterpart) {
                _ if !self.awaits_first_start(id) => return,
                DependencyState::Met => {}
                DependencyState::Never if !job.survives_invalid_dependency() => self.cancel_dependent(id, counterpart),
                DependencyState::Open | DependencyState::Never => {
                    if self.dependencies.aftercorr.awaited.insert((counterpart, job.id)) {
                        *self.dependencies.aftercorr.missing.entry(id).or_default() += 1;
                    }
                    self.set_ready(id, false);
                }
            }
        }
    }

    pub(crate) fn awaits_counterpart(&self, id: ElementId) -> bool {
        self.dependencies.aftercorr.missing.contains_key(&id)
    }

    /// Why a requeue of this element would only cancel it again.
    pub(crate) fn unmet_aftercorr(&self, job: &Job, index: u32) -> Option<String> {
        job.elements.get(&index).filter(|element| element.attempt == 0 && !job.survives_invalid_dependency())?;
        let mut all = job.spec.dependency.aftercorr_jobs().into_iter().map(|job| ElementId { job, index });
        all.find(|one| self.success_of(*one) == DependencyState::Never).map(|one| self.never_corresponds(one))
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
            } else if missing == 0 && self.awaits_first_start(id) {
                self.set_ready(id, true);
            }
        }
    }

    fn cancel_dependent(&mut self, id: ElementId, counterpart: ElementId) {
        if self.awaits_first_start(id) {
            self.cancel_element(id, &self.never_corresponds(counterpart));
        }
    }

    fn never_corresponds(&self, ElementId { job, index }: ElementId) -> String {
        let fault = if self.job(job).is_some_and(|job| !job.has(index)) { "does not exist" } else { "did not succeed" };
        format!("aftercorr:{job} can never be met, because {job}_{index} {fault}")
    }

    /// Whether an element waits, and has never started. It may have been cancelled and requeued.
    fn awaits_first_start(&self, id: ElementId) -> bool {
        self.job(id.job).is_some_and(|job| job.cancelled.is_none() && job.awaits_first_start(id.index))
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
