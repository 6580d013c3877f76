//! Apps whose instances run, but answer with errors or are too few for their load.

use super::wall;
use crate::{
    app::{Autoscale, Timestamp},
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::{count, shell_word},
};
use std::time::Duration;

/// Errors that end sooner are no problem.
const FAILING_AFTER: Duration = Duration::from_secs(10);

/// Shorter peaks of the load are no problem.
const AT_MAXIMUM_AFTER: Duration = Duration::from_secs(30);

impl View {
    /// The problems that an app can have beside [`Self::problem_of`].
    pub fn load_problems(&self, spec: &RunSpec, now: Timestamp) -> impl Iterator<Item = Problem> + use<> {
        self.failing_requests(spec, now).into_iter().chain(self.autoscale_limit(spec, now))
    }

    #[must_use]
    pub fn failing_requests(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let id = spec.id();
        let (since, percent) = self.traffic.get(id)?.errors.failing()?;
        (now.since(since) >= FAILING_AFTER).then(|| Problem {
            kind: ProblemKind::RequestsFailing,
            severity: Severity::Critical,
            since: wall(since),
            subjects: vec![self.subject(SubjectKind::App, id)],
            title: format!("Most requests for {id} fail"),
            reason: format!(
                "About {percent}% of its latest responses had a status from 500 to 599, although instances are in \
                 service. Read their output, and check the last release and the services that the app needs."
            ),
            remedy: format!("proffer logs {id} --stderr --tail 2000"),
        })
    }

    fn autoscale_limit(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let id = spec.id();
        let &(since, needed) = self.at_maximum.get(id)?;
        let autoscale = self.root.app(id)?.autoscale.as_ref()?;
        let raised = format!("autoscale={}", Autoscale { max_instances: needed, ..autoscale.clone() }.render());
        // A higher maximum does not help while instances find no place.
        (now.since(since) >= AT_MAXIMUM_AFTER && self.without_place(id, now).is_none()).then(|| Problem {
            kind: ProblemKind::AutoscaleLimit,
            severity: Severity::Warning,
            since: wall(since),
            subjects: vec![self.subject(SubjectKind::App, id)],
            title: format!("{id} needs more than its maximum of {}", count(autoscale.max_instances.into(), "instance")),
            reason: format!(
                "Its load has needed up to {needed} instances. Raise maxInstances, or the target of each instance."
            ),
            remedy: format!("proffer app update {id} {}", shell_word(&raised)),
        })
    }
}
