//! Apps that ask for a load balancer or a stable address's proxy although there is none.

use super::wall;
use crate::{
    app::{PathId, Timestamp},
    group::STABLE_ADDRESSES_LABEL,
    run_spec::RunSpec,
    scheduler::View,
};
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
        let has_labels =
            |spec: &RunSpec| !spec.is_pod() && spec.labels().keys().any(|name| name.starts_with("HAPROXY_"));
        let apps = self.unserved(has_labels, unread_since, now);
        let reason = format!(
            "The cluster has {} with HAPROXY_* labels, but no load balancer reads the apps from marathon-lite. \
             Start one, or remove the labels.",
            count(apps.len() as u64, "running app")
        );
        self.traffic_problem(&apps, "No load balancer serves", reason, "proffer haproxy-gen")
    }

    /// The same for running apps and pods with stable addresses, if no proxy has read them.
    #[must_use]
    pub fn without_vip_proxy(&self, unread_since: Timestamp, now: Timestamp) -> Option<Problem> {
        let apps = self.unserved(|spec| spec.labels().contains_key(STABLE_ADDRESSES_LABEL), unread_since, now);
        let reason = "No proxy for stable addresses reads the apps from marathon-lite. Install HAProxy on every \
                      agent and start the agents with --network, or remove the VIP labels.";
        let remedy = "proffer agent --network";
        self.traffic_problem(&apps, "No proxy serves the stable address of", reason.to_owned(), remedy)
    }

    /// The selected apps and pods that have served for a while without a reader, each with the start of that time.
    fn unserved(
        &self,
        is_selected: impl Fn(&RunSpec) -> bool,
        unread_since: Timestamp,
        now: Timestamp,
    ) -> Vec<(Timestamp, PathId)> {
        let waiting_since = |spec: RunSpec| {
            let started =
                self.instances_of(spec.id()).filter(|one| one.serves()).filter_map(|one| one.started_at).min();
            Some((started?.max(unread_since), spec.id().clone())).filter(|(since, _)| now.since(*since) >= GRACE_PERIOD)
        };
        self.specs().filter(is_selected).filter_map(waiting_since).collect()
    }

    fn traffic_problem(
        &self,
        apps: &[(Timestamp, PathId)],
        title: &str,
        reason: String,
        remedy: &str,
    ) -> Option<Problem> {
        let (since, first) = apps.iter().min()?;
        Some(Problem {
            kind: ProblemKind::Traffic,
            severity: Severity::Warning,
            since: wall(*since),
            subjects: apps.iter().take(NAMED_MAX).map(|(_, id)| self.subject(SubjectKind::App, id)).collect(),
            title: format!("{title} {first}"),
            reason,
            remedy: remedy.to_owned(),
        })
    }
}
