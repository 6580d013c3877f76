//! Failures that stay until somebody acts.

use super::{excerpt, sentence, wall, why};
use crate::{group::dependencies_of, instances::Instance, release::Cause, run_spec::RunSpec, scheduler::View};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::count,
};

impl View {
    /// The instances may all be healthy, because they have the working release.
    pub(super) fn release_problem(&self, spec: &RunSpec) -> Option<Problem> {
        let id = spec.id();
        let failure = self.failed_release(spec).filter(|_| spec.instances() > 0)?;
        // The migration has the problem until it is corrected.
        if failure.cause == Cause::Migration
            && dependencies_of(&self.root, id).iter().any(|run| self.failed_run(run).is_some())
        {
            return None;
        }
        let is_down = !self.instances_of(id).any(Instance::serves);
        let can_go_back = self.rollback_target(spec).is_some() || self.only_new_value_of(spec).is_some();
        Some(Problem {
            kind: ProblemKind::ReleaseFailed,
            severity: if is_down { Severity::Critical } else { Severity::Warning },
            since: wall(failure.at),
            subjects: vec![self.subject(SubjectKind::App, id)],
            title: format!("The latest release of {id} has failed"),
            reason: format!("{} {}", sentence(&failure.reason), sentence(&self.after_failure(spec))),
            remedy: if can_go_back && self.explain_obstacle(spec).is_none() {
                self.undo_command(spec)
            } else {
                why(spec)
            },
        })
    }

    /// The problem of a run-once app, such as a migration, that has used up its attempts.
    pub(super) fn failed_run(&self, spec: &RunSpec) -> Option<Problem> {
        let (_, failed) = self.ended_runs(spec).filter(|(_, failed)| *failed > 0 && spec.instances() > 0)?;
        let id = spec.id();
        let last = self.failures.get(id).filter(|last| last.version >= spec.config_version());
        let ending = last.filter(|last| !last.message.is_empty());
        let ending = ending.map(|last| format!(", last on {}: “{}”", last.host, excerpt(&last.message)));
        let how = match self.releases_of(spec).and_then(|releases| releases.failure()).filter(|_| last.is_none()) {
            Some(failure) if !failure.reason.is_empty() => sentence(&failure.reason),
            _ => format!("{} failed at every attempt{}.", count(failed.into(), "run"), ending.unwrap_or_default()),
        };
        let task = last.map(|last| self.subject(SubjectKind::Task, &last.task));
        Some(Problem {
            kind: ProblemKind::RunFailed,
            severity: Severity::Warning,
            since: wall(last.map_or(spec.config_version(), |last| last.timestamp)),
            subjects: [self.subject(SubjectKind::App, id)].into_iter().chain(task).collect(),
            title: format!("The run-once app {id} has failed"),
            reason: format!("{how} Apps that depend on it cannot be deployed. Correct it, run it again or remove it."),
            remedy: format!("proffer app restart {id}"),
        })
    }
}
