//! When each certificate is ordered.

use super::labels;
use crate::{
    app::{PathId, Timestamp},
    group::Root,
};
use std::{collections::BTreeMap, time::Duration};

/// After the first load balancer answers a name's challenges, the others get this time to follow.
const BALANCER_DELAY: Duration = Duration::from_secs(3);

/// How long the report of a load balancer counts.
const REPORT_LIFETIME: Duration = Duration::from_secs(30);

/// With these pauses, a name fails at most five times in an hour. Let's Encrypt allows no more.
const PAUSES: [u64; 5] = [5, 30, 120, 600, 3_600];

/// What the decisions need to know of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Issued {
    pub begins: Timestamp,
    pub expires: Timestamp,
    /// Whether the operator has named another server since.
    pub is_of_other_server: bool,
}

impl Issued {
    /// A certificate is renewed in the last third of its life.
    #[must_use]
    pub fn is_due(self, now: Timestamp) -> bool {
        self.is_of_other_server || self.expires.since(now) <= self.expires.since(self.begins) / 3
    }
}

/// A name for which an app asks for a certificate.
#[derive(Debug)]
pub(super) struct Host {
    pub(super) app: PathId,
    /// When the app last changed. That may have removed the cause of a failure.
    changed: Timestamp,
    /// When a load balancer last reported it, or else when it was first asked for.
    pub(super) seen: Timestamp,
    answered_since: Option<Timestamp>,
    pub(super) failure: Option<Failure>,
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) since: Timestamp,
    pub(super) why: String,
    pub(super) retry_at: Timestamp,
    count: usize,
}

/// The names that need certificates, and the certificates that exist.
#[derive(Debug, Default)]
pub struct Renewals {
    pub(super) hosts: BTreeMap<String, Host>,
    pub(super) issued: BTreeMap<String, Issued>,
}

impl Renewals {
    /// Takes the names from the apps' labels.
    pub fn follow(&mut self, root: &Root, now: Timestamp) {
        let mut before = std::mem::take(&mut self.hosts);
        for app in root.apps() {
            let changed = app.version_info.last_config_change_at;
            for name in labels::hosts(app) {
                self.hosts.entry(name).or_insert_with_key(|name| {
                    let new = || Host { app: app.id.clone(), changed, seen: now, answered_since: None, failure: None };
                    let mut host = before.remove(name).unwrap_or_else(new);
                    if let Some(failure) = host.failure.as_mut().filter(|_| host.changed != changed) {
                        failure.retry_at = now;
                    }
                    Host { app: app.id.clone(), changed, ..host }
                });
            }
        }
    }

    #[must_use]
    pub fn is_wanted(&self, name: &str) -> bool {
        self.hosts.contains_key(name)
    }

    /// Whether nothing can happen until the apps change.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.hosts.is_empty() && self.issued.is_empty()
    }

    /// A load balancer answers the challenges of this name.
    pub fn on_answered(&mut self, name: &str, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            let has_lapsed = now.since(host.seen) > REPORT_LIFETIME;
            host.answered_since = host.answered_since.filter(|_| !has_lapsed).or(Some(now));
            host.seen = now;
        }
    }

    pub fn on_issued(&mut self, name: &str, issued: Issued) {
        self.issued.insert(name.to_owned(), issued);
        if let Some(host) = self.hosts.get_mut(name) {
            host.failure = None;
        }
    }

    pub fn on_failed(&mut self, name: &str, why: String, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            let (since, count) = host.failure.as_ref().map_or((now, 0), |earlier| (earlier.since, earlier.count));
            let pause = Duration::from_secs(PAUSES[count.min(PAUSES.len() - 1)]);
            host.failure = Some(Failure { since, why, retry_at: now.after(pause), count: count + 1 });
        }
    }

    /// The name to work on now. Without an account, no load balancer can answer yet, and the work is to register one.
    /// Names that have failed come last, so that they do not hold up the others.
    #[must_use]
    pub fn next(&self, has_account: bool, now: Timestamp) -> Option<&str> {
        let is_answered = |host: &Host| {
            now.since(host.seen) <= REPORT_LIFETIME
                && host.answered_since.is_some_and(|since| now.since(since) >= BALANCER_DELAY)
        };
        let retry_at = |host: &Host| host.failure.as_ref().map(|failure| failure.retry_at);
        let due = self.hosts.iter().filter(|(name, host)| {
            self.is_due(name, now) && retry_at(host).is_none_or(|at| at <= now) && (!has_account || is_answered(host))
        });
        due.min_by_key(|(_, host)| retry_at(host)).map(|(name, _)| name.as_str())
    }

    /// Forgets the expired certificates that no app asks for, and returns their names. Valid ones stay, because their
    /// apps may come back, and servers limit how often they issue the same certificate.
    pub fn remove_unused(&mut self, now: Timestamp) -> Vec<String> {
        let is_unused = |name: &String, issued: &mut Issued| issued.expires <= now && !self.hosts.contains_key(name);
        self.issued.extract_if(.., is_unused).map(|(name, _)| name).collect()
    }

    pub(super) fn is_due(&self, name: &str, now: Timestamp) -> bool {
        self.issued.get(name).is_none_or(|issued| issued.is_due(now))
    }
}
