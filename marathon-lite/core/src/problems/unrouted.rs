//! Apps that ask for a load balancer although there is none.

use super::wall;
use crate::{app::Timestamp, run_spec::RunSpec, scheduler::View};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::count,
};
use std::time::Duration;

/// A load balancer finds a new leader, or reads a new app, within this time.
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// The most apps among the subjects of the problem.
const NAMED_MAX: usize = 20;

impl View {
    /// The problem of running apps with `HAPROXY_*` labels, if no load balancer has read the apps since `unread_since`.
    #[must_use]
    pub fn unrouted(&self, unread_since: Timestamp, now: Timestamp) -> Option<Problem> {
        let has_labels = |spec: &RunSpec| spec.labels().keys().any(|name| name.starts_with("HAPROXY_"));
        let waiting_since = |spec: RunSpec| {
            let started =
                self.instances_of(spec.id()).filter(|one| one.serves()).filter_map(|one| one.started_at).min();
            Some((started?.max(unread_since), spec.id().clone())).filter(|(since, _)| now.since(*since) >= GRACE_PERIOD)
        };
        let apps: Vec<_> =
            self.specs().filter(|spec| !spec.is_pod() && has_labels(spec)).filter_map(waiting_since).collect();
        let (since, first) = apps.iter().min()?;
        Some(Problem {
            kind: ProblemKind::Traffic,
            severity: Severity::Warning,
            since: wall(*since),
            subjects: apps.iter().take(NAMED_MAX).map(|(_, id)| self.subject(SubjectKind::App, id)).collect(),
            title: format!("No load balancer serves {first}"),
            reason: format!(
                "The cluster has {} with HAPROXY_* labels, but no load balancer reads the apps from marathon-lite. \
                 Start one, or remove the labels.",
                count(apps.len() as u64, "running app")
            ),
            remedy: "proffer haproxy-gen".to_owned(),
        })
    }
}
