//! Dependencies between jobs. Each one is evaluated once per change, however many jobs share it.

use crate::{
    Batch, Job, JobId, Outcome,
    spec::{Condition, Dependency},
};
use std::collections::{BTreeMap, BTreeSet};

/// The state of a dependency, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    /// It can never be met.
    Never,
    /// It may still be met.
    Open,
    /// It is met.
    Met,
}

/// The dependencies of all jobs that have not ended.
#[derive(Debug, Clone, Default)]
pub(super) struct Dependents(BTreeMap<Dependency, Watch>);

/// The jobs that have one dependency.
#[derive(Debug, Clone)]
struct Watch {
    /// The state that these jobs know.
    standing: Standing,
    jobs: BTreeSet<JobId>,
}

impl Dependents {
    /// The distinct dependencies on a job.
    pub(super) fn on(&self, job: JobId) -> impl Iterator<Item = Dependency> {
        let from = self.0.range(Dependency { job, condition: Condition::Begun }..);
        from.map(|(dependency, _)| *dependency).take_while(move |dependency| dependency.job == job)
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
    pub(crate) fn obstacle(&self) -> Option<(Standing, Dependency)> {
        let worst = self.dependencies.get_min().copied().filter(|(standing, _)| *standing != Standing::Met);
        let namesake = self.predecessor.map(|job| (Standing::Open, Dependency { job, condition: Condition::Over }));
        worst.or(namesake).filter(|_| self.begun_ms.is_none())
    }
}

impl Batch {
    /// Evaluates a job's dependencies, and keeps them up to date from now on.
    pub(super) fn await_dependencies(&mut self, job: &Job) {
        if job.spec.dependency.jobs.is_empty() {
            return;
        }
        let watched = job.spec.dependency.jobs.iter().map(|dependency| {
            let new = Watch { standing: self.standing(*dependency), jobs: BTreeSet::new() };
            let watch = self.waiting.dependents.0.entry(*dependency).or_insert(new);
            watch.jobs.insert(job.id);
            (watch.standing, *dependency)
        });
        let dependencies = watched.collect();
        if let Some(job) = self.view.job_mut(job.id) {
            job.dependencies = dependencies;
        }
    }

    /// Evaluates the dependencies on a job that has changed.
    pub(super) fn tell_dependents(&mut self, id: JobId) {
        for dependency in self.waiting.dependents.on(id).collect::<Vec<_>>() {
            self.evaluate(dependency);
        }
    }

    fn evaluate(&mut self, dependency: Dependency) {
        let standing = self.standing(dependency);
        let Some(watch) = self.waiting.dependents.0.get_mut(&dependency) else { return };
        let before = std::mem::replace(&mut watch.standing, standing);
        if before == standing {
            return;
        }
        for id in &watch.jobs {
            let Some(job) = self.view.job_mut(*id) else { continue };
            job.dependencies.remove(&(before, dependency));
            job.dependencies.insert((standing, dependency));
            self.waiting.touched.insert(*id);
        }
    }

    /// The state of a dependency. A forgotten job has ended long ago.
    fn standing(&self, dependency: Dependency) -> Standing {
        let other = self.job(dependency.job);
        let is_over = other.is_none_or(|other| other.is_over());
        let succeeded = other.is_some_and(|other| other.outcome() == Some(Outcome::Completed));
        let when_over = |is_so: bool| match (is_over, is_so) {
            (false, _) => Standing::Open,
            (true, true) => Standing::Met,
            (true, false) => Standing::Never,
        };
        match dependency.condition {
            Condition::Begun if other.is_none_or(|other| other.is_begun()) => Standing::Met,
            Condition::Begun => Standing::Open,
            Condition::Over => when_over(true),
            Condition::Succeeded => when_over(succeeded),
            Condition::Failed => when_over(!succeeded),
            // This one holds back single elements, not the job.
            Condition::Corresponding => Standing::Met,
        }
    }

    /// The reason for cancelling a job with this dependency.
    pub(super) fn never_met(&self, Dependency { condition, job }: Dependency) -> String {
        let outcome = self.job(job).and_then(|other| other.outcome());
        let how = outcome.map_or_else(|| "is forgotten".to_owned(), |outcome| format!("ended as {}", outcome.name()));
        format!("{}:{job} can never be met, because job {job} {how}", condition.name())
    }
}
