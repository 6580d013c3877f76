//! Failures that stay until somebody acts.

use super::{excerpt, sentence, wall};
use crate::{run_spec::RunSpec, scheduler::View};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::count,
};

impl View {
    /// The instances may all be healthy, because they have the last good version.
    pub(super) fn release_problem(&self, spec: &RunSpec) -> Option<Problem> {
        let (id, failure) = (spec.id(), self.failed_release(spec)?);
        let good = self.fallback(spec).filter(|_| spec.instances() > 0)?;
        Some(Problem {
            kind: ProblemKind::ReleaseFailed,
            severity: Severity::Warning,
            since: wall(failure.at),
            subjects: vec![self.subject(SubjectKind::App, id)],
            title: format!("The latest release of {id} has failed"),
            reason: format!(
                "{} New instances get the last good version, {}, until you roll back or deploy again.",
                sentence(&failure.reason),
                good.version()
            ),
            remedy: format!("proffer {} rollback {id}", if spec.is_pod() { "pod" } else { "app" }),
        })
    }

    /// The problem of a run-once app, such as a migration, that has used up its attempts.
    pub(super) fn failed_run(&self, spec: &RunSpec) -> Option<Problem> {
        let (_, failed) = self.ended_runs(spec).filter(|(_, failed)| *failed > 0 && spec.instances() > 0)?;
        let id = spec.id();
        let last = self.failures.get(id).filter(|last| last.version >= spec.config_version());
        let ending = last.filter(|last| !last.message.is_empty());
        let ending = ending.map(|last| format!(", last on {}: “{}”", last.host, excerpt(&last.message)));
        let task = last.map(|last| self.subject(SubjectKind::Task, &last.task));
        Some(Problem {
            kind: ProblemKind::RunFailed,
            severity: Severity::Warning,
            since: wall(last.map_or(spec.config_version(), |last| last.timestamp)),
            subjects: [self.subject(SubjectKind::App, id)].into_iter().chain(task).collect(),
            title: format!("The run-once app {id} has failed"),
            reason: format!(
                "{} failed at every attempt{}. Apps that depend on it cannot be deployed. Correct it, run it again or \
                 remove it.",
                count(failed.into(), "run"),
                ending.unwrap_or_default()
            ),
            remedy: format!("proffer app restart {id}"),
        })
    }
}
