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

/// After so many failures, a user can still have the next attempt at once.
const QUICK_ATTEMPTS: usize = 3;

/// The longest wait that the server may ask for.
const SERVER_WAIT_MAX: Duration = Duration::from_secs(24 * 3600);

/// The bounds of the pause between two looks at an order, unless the server asks for more.
const POLL_BOUNDS: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(60));

/// The server's advice cannot replace a new certificate before this time. Otherwise a faulty server could use up its limit.
const ADVICE_DELAY: Duration = Duration::from_secs(3600);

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
        self.is_of_other_server || self.last_third() <= now
    }

    pub(super) fn last_third(self) -> Timestamp {
        let life = self.expires.since(self.begins);
        self.begins.after(life.saturating_sub(life / 3))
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
    /// Since when the server has an order for it.
    pub(super) ordered: Option<Timestamp>,
    /// The server is not asked about it before this time.
    not_before: Timestamp,
    /// When the server or a user wants the certificate replaced.
    pub(super) replace_at: Option<Timestamp>,
    /// When this leader got its certificate.
    received: Option<Timestamp>,
    /// When to ask the server for its advice on the renewal.
    advice_at: Timestamp,
}

impl Host {
    fn new(app: &PathId, changed: Timestamp, now: Timestamp) -> Self {
        Self {
            app: app.clone(),
            changed,
            seen: now,
            answered_since: None,
            failure: None,
            ordered: None,
            not_before: now,
            replace_at: None,
            received: None,
            advice_at: now,
        }
    }

    pub(super) fn next_attempt(&self) -> Timestamp {
        self.failure.as_ref().map_or(self.not_before, |failure| failure.retry_at.max(self.not_before))
    }
}

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) since: Timestamp,
    pub(super) why: String,
    retry_at: Timestamp,
    count: usize,
    latest: Timestamp,
}

impl Failure {
    /// All users share the server's limits, so after a few failures a user's wish leaves some of the pause.
    fn shorten_pause(&mut self, now: Timestamp) {
        let earliest =
            if self.count > QUICK_ATTEMPTS { self.latest.after(Duration::from_secs(PAUSES[2])) } else { now };
        self.retry_at = self.retry_at.min(earliest.max(now));
    }

    pub(super) fn is_pausing(&self, now: Timestamp) -> bool {
        self.retry_at > now
    }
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
                    let mut host = before.remove(name).unwrap_or_else(|| Host::new(&app.id, changed, now));
                    if let Some(failure) = host.failure.as_mut().filter(|_| host.changed != changed) {
                        failure.shorten_pause(now);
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

    /// The account has a new key, with which no load balancer answers yet.
    pub fn on_new_account(&mut self) {
        self.hosts.values_mut().for_each(|host| host.answered_since = None);
    }

    /// A certificate that an earlier leader has stored.
    pub fn on_issued(&mut self, name: &str, issued: Issued) {
        self.issued.insert(name.to_owned(), issued);
        if let Some(host) = self.hosts.get_mut(name) {
            host.failure = None;
            host.ordered = None;
            host.replace_at = None;
        }
    }

    pub fn on_received(&mut self, name: &str, issued: Issued, now: Timestamp) {
        self.on_issued(name, issued);
        if let Some(host) = self.hosts.get_mut(name) {
            host.received = Some(now);
            host.advice_at = now;
        }
    }

    /// The server works on an order. `wait` is its `Retry-After`.
    pub fn on_pending(&mut self, name: &str, wait: Option<Duration>, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            let own = (now.since(*host.ordered.get_or_insert(now)) / 2).clamp(POLL_BOUNDS.0, POLL_BOUNDS.1);
            host.not_before = now.after(own.max(wait.unwrap_or_default().min(SERVER_WAIT_MAX)));
        }
    }

    /// `wait` is the server's `Retry-After`, which a restart of the app does not shorten.
    pub fn on_failed(&mut self, name: &str, why: String, wait: Option<Duration>, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            let (since, count) = host.failure.as_ref().map_or((now, 0), |earlier| (earlier.since, earlier.count));
            let pause = Duration::from_secs(PAUSES[count.min(PAUSES.len() - 1)]);
            host.failure = Some(Failure { since, why, retry_at: now.after(pause), count: count + 1, latest: now });
            host.not_before = now.after(wait.unwrap_or_default().min(SERVER_WAIT_MAX));
            // The certificate stays due, although this order may be gone.
            host.replace_at = host.ordered.take().or(host.replace_at);
        }
    }

    /// A user wants a new certificate now.
    pub fn replace(&mut self, name: &str, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            host.replace_at = Some(now);
            host.failure.iter_mut().for_each(|failure| failure.shorten_pause(now));
        }
    }

    /// Whether this leader got the name's certificate within the last hour.
    #[must_use]
    pub fn is_new(&self, name: &str, now: Timestamp) -> bool {
        self.hosts.get(name).and_then(|host| host.received).is_some_and(|received| now.since(received) < ADVICE_DELAY)
    }

    #[must_use]
    pub fn app_of(&self, name: &str) -> Option<&PathId> {
        self.hosts.get(name).map(|host| &host.app)
    }

    /// A name about whose renewal the server should be asked now (RFC 9773).
    #[must_use]
    pub fn next_for_advice(&self, now: Timestamp) -> Option<&str> {
        self.hosts
            .iter()
            .find(|(name, host)| host.advice_at <= now && !self.is_due(name, now))
            .map(|(name, _)| name.as_str())
    }

    /// The server advises a renewal at this time, or gives no advice. It is asked again after `pause`.
    pub fn on_advice(&mut self, name: &str, renew_at: Option<Timestamp>, pause: Duration, now: Timestamp) {
        if let Some(host) = self.hosts.get_mut(name) {
            let earliest = host.received.map_or(now, |received| received.after(ADVICE_DELAY));
            let advised = renew_at.map(|time| time.max(earliest));
            // A user may have asked for a new certificate meanwhile.
            host.replace_at = host.replace_at.filter(|time| *time <= now).or(advised).or(host.replace_at);
            host.advice_at = now.after(pause.clamp(POLL_BOUNDS.1, SERVER_WAIT_MAX));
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
        let due = self.hosts.iter().filter(|(name, host)| {
            self.is_due(name, now) && host.next_attempt() <= now && (!has_account || is_answered(host))
        });
        due.min_by_key(|(_, host)| (host.failure.as_ref().map(|failure| failure.retry_at), host.ordered.is_none()))
            .map(|(name, _)| name.as_str())
    }

    /// Forgets the expired certificates that no app asks for, and returns their names. Valid ones stay, because their
    /// apps may come back, and servers limit how often they issue the same certificate.
    pub fn remove_unused(&mut self, now: Timestamp) -> Vec<String> {
        let is_unused = |name: &String, issued: &mut Issued| issued.expires <= now && !self.hosts.contains_key(name);
        self.issued.extract_if(.., is_unused).map(|(name, _)| name).collect()
    }

    pub(super) fn is_due(&self, name: &str, now: Timestamp) -> bool {
        let is_asked = |host: &Host| host.ordered.is_some() || host.replace_at.is_some_and(|time| time <= now);
        self.issued.get(name).is_none_or(|issued| issued.is_due(now)) || self.hosts.get(name).is_some_and(is_asked)
    }
}
