//! Certificates that cannot be ordered or renewed.

use super::renewals::{Host, Renewals};
use crate::{app::Timestamp, problems::sentence};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
    wording::span,
};
use std::{collections::BTreeMap, time::Duration};

/// A load balancer finds a new leader, or loads a new app, within this time.
const GRACE_PERIOD: Duration = Duration::from_secs(60);

/// An order usually takes a few seconds.
const ORDER_TIME_MAX: Duration = Duration::from_secs(300);

impl Renewals {
    /// At most one problem for each app: that of its worst name. `subject` names an app.
    #[must_use]
    pub fn problems(&self, subject: impl Fn(&str) -> Subject, now: Timestamp) -> Vec<Problem> {
        let mut by_app = BTreeMap::new();
        for (name, host) in self.hosts.iter().filter(|(name, _)| self.is_due(name, now)) {
            let Some(problem) = self.problem(name, host, now) else { continue };
            if by_app.get(&host.app).is_none_or(|known: &Problem| problem.severity < known.severity) {
                by_app.insert(&host.app, Problem { subjects: vec![subject(host.app.as_str())], ..problem });
            }
        }
        by_app.into_values().collect()
    }

    fn problem(&self, name: &str, host: &Host, now: Timestamp) -> Option<Problem> {
        let (since, cause, remedy) = match &host.failure {
            Some(failure) => {
                let next = span(host.next_attempt().since(now));
                let cause = format!("{} The next attempt is in {next}.", sentence(&failure.why));
                (failure.since, cause, format!("proffer certificate renew {name}"))
            }
            None if let Some(since) = host.ordered.filter(|since| now.since(*since) >= ORDER_TIME_MAX) => {
                let cause = format!("The ACME server has been working on the order for {}.", span(now.since(since)));
                (since.after(ORDER_TIME_MAX), cause, "proffer certificate list".to_owned())
            }
            None if now.since(host.seen) >= GRACE_PERIOD => {
                let cause = "No load balancer answers the ACME server's challenges for that name. haproxy-gen must serve \
                             it on its HTTP port, and needs the permission tls-keys in a secured cluster.";
                (host.seen.after(GRACE_PERIOD), cause.to_owned(), "proffer haproxy-gen".to_owned())
            }
            None => return None,
        };
        let (severity, effect) = match self.issued.get(name) {
            None => (Severity::Warning, String::new()),
            Some(old) if old.expires <= now => {
                (Severity::Critical, format!(" The old certificate expired {} ago.", span(now.since(old.expires))))
            }
            Some(old) => (
                Severity::Warning,
                format!(" The old certificate stays, and expires in {}.", span(old.expires.since(now))),
            ),
        };
        let (kind, title) = match self.issued.contains_key(name) {
            true => (ProblemKind::CertificateExpiring, format!("{} cannot renew the certificate for {name}", host.app)),
            false => (ProblemKind::Traffic, format!("{} has no certificate for {name}", host.app)),
        };
        let reason = cause + &effect;
        Some(Problem { kind, severity, since: Wall(since.millis()), subjects: Vec::new(), title, reason, remedy })
    }
}
