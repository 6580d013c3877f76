//! Counts and stores the runs of run-once apps.

use crate::{
    app::PathId,
    instances::{Condition, Instance, RunProgress},
    run_spec::RunSpec,
    scheduler::{Marathon, stored::Key},
};
use proto_types::{TaskId, TaskState};
use std::num::NonZeroU32;

impl Marathon {
    /// A run of an app that runs to its end is begun.
    pub(crate) fn run_began(&mut self, instance: &Instance, spec: &RunSpec) {
        if spec.run_once().is_none() {
            return;
        }
        let config = instance.config_version;
        if self.view.runs.get(&instance.app).is_some_and(|runs| runs.config_version != config) {
            self.forget_runs(&instance.app);
        }
        let runs = self.view.runs.entry(instance.app.clone()).or_insert_with(|| RunProgress::new(config));
        runs.launched(&instance.id);
        if let Some(attempt) = runs.separate().get(&instance.id) {
            self.outbox.put(&Key::Attempt(instance.id.clone()), attempt.to_string().into_bytes());
        }
        self.outbox.put(&Key::Runs(instance.app.clone()), runs.write());
    }

    /// Counts the end of an instance, if it was a run.
    pub(crate) fn run_ended(&mut self, instance: &Instance) {
        let Some(policy) = self.spec_of(instance).and_then(|spec| spec.run_once()) else { return };
        let Some(runs) = self.view.runs.get_mut(&instance.app) else { return };
        let state = match instance.condition {
            Condition::Task(TaskState::Finished) => TaskState::Finished,
            // Killed on purpose is no attempt.
            _ if instance.goal_stopped => TaskState::Dropped,
            Condition::Task(state) => state,
            Condition::Created | Condition::UnreachableInactive => TaskState::Unreachable,
        };
        if runs.separate().contains_key(&instance.id) {
            self.outbox.remove(&Key::Attempt(instance.id.clone()));
        }
        runs.ended(&instance.id, state, policy);
        self.outbox.put(&Key::Runs(instance.app.clone()), runs.write());
    }

    /// A run failed although its task is still to be killed.
    pub(crate) fn run_failed(&mut self, instance: &Instance) {
        let failed =
            Instance { goal_stopped: false, condition: Condition::Task(TaskState::Failed), ..instance.clone() };
        self.run_ended(&failed);
    }

    /// Lets all runs of this version count as over, so that none of them starts.
    pub(crate) fn count_as_ended(&mut self, spec: &RunSpec, has_succeeded: bool) {
        self.forget_runs(spec.id());
        let mut runs = RunProgress::new(spec.config_version());
        if has_succeeded {
            runs.succeeded = spec.instances().max(1);
        } else {
            runs.given_up = spec.instances().max(1);
        }
        self.outbox.put(&Key::Runs(spec.id().clone()), runs.write());
        self.view.runs.insert(spec.id().clone(), runs);
    }

    /// Gives the runs that have failed all their attempts again.
    pub(crate) fn retry_runs(&mut self, app: &PathId) {
        if let Some(runs) = self.view.runs.get_mut(app) {
            runs.given_up = 0;
            self.outbox.put(&Key::Runs(app.clone()), runs.write());
        }
    }

    /// Removes everything that is stored about an app's runs.
    pub(crate) fn forget_runs(&mut self, app: &PathId) {
        let Some(runs) = self.view.runs.remove(app) else { return };
        self.outbox.remove(&Key::Runs(app.clone()));
        for instance in runs.separate().keys() {
            self.outbox.remove(&Key::Attempt(instance.clone()));
        }
    }

    /// Adds a stored attempt to its app's progress, or removes it if its run no longer counts.
    pub(crate) fn restore_attempt(&mut self, id: TaskId, attempt: NonZeroU32) {
        let runs = self.instances.get(&id).and_then(|instance| {
            self.view.runs.get_mut(&instance.app).filter(|runs| runs.config_version == instance.config_version)
        });
        match runs {
            Some(runs) => runs.restore(id, attempt),
            None => self.outbox.remove(&Key::Attempt(id)),
        }
    }
}
