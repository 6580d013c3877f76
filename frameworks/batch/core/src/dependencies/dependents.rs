//! Dependencies between jobs. Each one is evaluated once per change, however many jobs share it.

use crate::{Batch, Job};
use batch_api::{
    ElementId, JobId, Outcome,
    spec::{Condition, Dependency},
};
use std::collections::{BTreeMap, BTreeSet};

/// The state of a dependency, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DependencyState {
    Never,
    Open,
    Met,
}

/// The dependencies of all jobs that have not ended.
#[derive(Debug, Clone, Default)]
pub(super) struct Dependents(BTreeMap<Dependency, Watch>);

/// The jobs that have one dependency.
#[derive(Debug, Clone)]
struct Watch {
    /// The state that these jobs know.
    state: DependencyState,
    jobs: BTreeSet<JobId>,
}

impl Dependents {
    /// The distinct dependencies on a job and its elements, from this element on. Those on the whole job come first.
    pub(super) fn on(&self, job: JobId, index: Option<u32>) -> impl Iterator<Item = Dependency> {
        let from = self.0.range(Dependency { index, ..Dependency::on(job, Condition::After) }..);
        from.map(|(dependency, _)| *dependency).take_while(move |dependency| dependency.job == job)
    }

    /// The jobs that wait for this one.
    pub(super) fn waiting_for(&self, job: JobId) -> impl Iterator<Item = JobId> {
        self.on(job, None).flat_map(|dependency| self.0[&dependency].jobs.iter().copied())
    }

    /// Removes the dependencies of a job.
    pub(super) fn remove(&mut self, job: &Job) {
        for dependency in &job.spec.dependency.jobs {
            let Some(watch) = self.0.get_mut(dependency) else { continue };
            watch.jobs.remove(&job.id);
            if watch.jobs.is_empty() {
                self.0.remove(dependency);
            }
        }
    }
}

impl Job {
    /// The dependency that keeps the job from starting. Dependencies don't count once it has started.
    pub(crate) fn unmet_dependency(&self) -> Option<(DependencyState, Dependency)> {
        let decisive = if self.spec.dependency.any { self.dependencies.get_max() } else { self.dependencies.get_min() };
        let unmet = decisive.copied().filter(|(state, _)| *state != DependencyState::Met);
        let singleton = self.predecessor.map(|job| (DependencyState::Open, Dependency::on(job, Condition::AfterAny)));
        unmet.or(singleton).filter(|_| self.begun_ms.is_none())
    }
}

impl Batch {
    /// Evaluates a job's dependencies, and keeps them up to date from now on.
    pub(super) fn await_dependencies(&mut self, job: &Job) {
        if job.spec.dependency.jobs.is_empty() {
            return;
        }
        let watched = job.spec.dependency.jobs.iter().map(|dependency| {
            let new = Watch { state: self.dependency_state(*dependency), jobs: BTreeSet::new() };
            let watch = self.dependencies.dependents.0.entry(*dependency).or_insert(new);
            watch.jobs.insert(job.id);
            (watch.state, *dependency)
        });
        let dependencies = watched.collect();
        if let Some(job) = self.view.job_mut(job.id) {
            job.dependencies = dependencies;
        }
    }

    /// Evaluates the dependencies on a job or an element that has changed.
    pub(super) fn notify_dependents(&mut self, id: JobId, index: Option<u32>) {
        // Elements that never started end with their job, without a change of their own.
        let concerns_all = index.is_none() && self.job(id).is_some_and(|job| job.is_over());
        let concerned = self.dependencies.dependents.on(id, index).take_while(|one| concerns_all || one.index == index);
        for dependency in concerned.collect::<Vec<_>>() {
            self.evaluate(dependency);
        }
    }

    fn evaluate(&mut self, dependency: Dependency) {
        let state = self.dependency_state(dependency);
        let Some(watch) = self.dependencies.dependents.0.get_mut(&dependency) else { return };
        let before = std::mem::replace(&mut watch.state, state);
        if before == state {
            return;
        }
        for id in &watch.jobs {
            let Some(job) = self.view.job_mut(*id) else { continue };
            job.dependencies.remove(&(before, dependency));
            job.dependencies.insert((state, dependency));
            self.dependencies.touched.insert(*id);
        }
    }

    /// The state of a dependency. Sets a timer if it only waits for a delay.
    fn dependency_state(&mut self, dependency: Dependency) -> DependencyState {
        let (started_ms, outcome) = self.progress(dependency);
        let when_over = |is_so: bool| match (outcome, is_so) {
            (None, _) => DependencyState::Open,
            (Some(_), true) => DependencyState::Met,
            (Some(_), false) => DependencyState::Never,
        };
        let delay_ms = u64::from(dependency.delay_minutes) * 60_000;
        match (dependency.condition, started_ms) {
            (Condition::After, None) => DependencyState::Open,
            (Condition::After, Some(at)) if delay_ms > 0 && at + delay_ms > self.now.wall.0 => {
                self.queue
                    .wake_at(at + delay_ms, ElementId { job: dependency.job, index: dependency.index.unwrap_or(0) });
                DependencyState::Open
            }
            // `aftercorr` holds back single elements, not the job.
            (Condition::After | Condition::AfterCorr, _) => DependencyState::Met,
            (Condition::AfterAny, _) => when_over(true),
            (Condition::AfterOk, _) => when_over(outcome == Some(Outcome::Completed)),
            (Condition::AfterNotOk, _) => when_over(outcome != Some(Outcome::Completed)),
        }
    }

    /// When the target of a dependency started or was cancelled, and how it ended. A forgotten job counts as cancelled.
    fn progress(&self, dependency: Dependency) -> (Option<u64>, Option<Outcome>) {
        let Some(job) = self.job(dependency.job) else { return (Some(0), Some(Outcome::Cancelled)) };
        let cancelled_ms = job.cancelled.as_ref().map(|cancelled| cancelled.at_ms);
        match dependency.index.map(|index| job.elements.get(&index)) {
            None => (job.is_begun().then(|| job.begun_ms.or(cancelled_ms).unwrap_or(job.submitted_ms)), job.outcome()),
            Some(Some(element)) => ((!element.has_only_waited()).then_some(element.begun_ms), element.outcome()),
            Some(None) => (cancelled_ms, cancelled_ms.map(|_| Outcome::Cancelled)),
        }
    }

    /// The reason for cancelling a job with this dependency.
    pub(super) fn never_met(&self, dependency: Dependency) -> String {
        let outcome = self.job(dependency.job).and(self.progress(dependency).1);
        let how = outcome.map_or_else(|| "is forgotten".to_owned(), |outcome| format!("ended as {}", outcome.name()));
        format!("{dependency} can never be met, because job {} {how}", dependency.target())
    }
}
