//! Counts consecutive failures soon after the start, to detect crash loops.

use crate::{
    app::Timestamp,
    instances::{Instance, TaskFailure},
};
use proto_types::TaskState;
use std::{collections::BTreeSet, time::Duration};

/// An instance that runs for this long has proved that the app works.
const PROOF_MAX: Duration = Duration::from_secs(600);

/// The shortest run that proves it.
const PROOF_MIN: Duration = Duration::from_secs(30);

/// The most hostnames that a streak keeps.
pub(crate) const HOSTS_MAX: usize = 10;

/// Early failures in a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Streak {
    pub count: u32,
    /// Whether an instance failed that was launched after the first failure. Only then is it a loop.
    pub repeats: bool,
    pub since: Timestamp,
    pub until: Timestamp,
    /// The shortest time that one of the instances ran.
    pub shortest: Duration,
    /// The longest time that one of them ran.
    pub longest: Duration,
    /// Up to ten of their hostnames.
    pub hosts: BTreeSet<String>,
}

impl Streak {
    /// The streak after the unexpected end of an instance. `delay_max` is the app's longest launch delay.
    pub(crate) fn with(
        before: Option<&Self>,
        instance: &Instance,
        end: &TaskFailure,
        delay_max: Duration,
    ) -> Option<Self> {
        let now = end.timestamp;
        let ran = instance.started_at.map_or(Duration::ZERO, |started| now.since(started));
        let before = before.filter(|before| before.is_recent(instance.staged_at, delay_max));
        // A lost agent says nothing about the app.
        if matches!(end.state, TaskState::Gone | TaskState::Dropped) {
            return before.cloned();
        }
        let is_successor = |before: &Self| instance.staged_at >= before.until;
        match before {
            Some(before) if ran < before.stable_time() => Some(before.and(instance, ran, now)),
            Some(before) if !is_successor(before) => Some(before.clone()),
            _ => (ran < PROOF_MAX).then(|| Self::first(&end.host, ran, now)),
        }
    }

    /// How long an instance must run to show that it works, after this streak if there is one.
    pub(super) fn time_to_prove(before: Option<&Self>, instance: &Instance, delay_max: Duration) -> Duration {
        before.filter(|before| before.is_recent(instance.staged_at, delay_max)).map_or(PROOF_MIN, Self::stable_time)
    }

    fn first(host: &str, ran: Duration, now: Timestamp) -> Self {
        Self {
            count: 1,
            repeats: false,
            since: now,
            until: now,
            shortest: ran,
            longest: ran,
            hosts: [host.to_owned()].into(),
        }
    }

    fn and(&self, instance: &Instance, ran: Duration, now: Timestamp) -> Self {
        let mut hosts = self.hosts.clone();
        if hosts.len() < HOSTS_MAX {
            hosts.insert(instance.host.clone());
        }
        let shortest = self.shortest.min(ran);
        let longest = self.longest.max(ran);
        let repeats = self.repeats || instance.staged_at >= self.since;
        Self { count: self.count.saturating_add(1), repeats, since: self.since, until: now, shortest, longest, hosts }
    }

    /// How long an instance must run to end the streak: clearly longer than those that failed.
    fn stable_time(&self) -> Duration {
        self.longest.saturating_mul(3).clamp(PROOF_MIN, PROOF_MAX)
    }

    /// Whether the next failure may still come.
    fn is_recent(&self, now: Timestamp, delay_max: Duration) -> bool {
        now.since(self.until) < delay_max.saturating_add(PROOF_MAX)
    }

    /// Whether the streak goes on. It ends when an instance that was launched after the last failure has run for long
    /// enough, so a crashing instance that runs for a moment does not end it. `waits`: the app is in the launch queue.
    pub(crate) fn goes_on<'a>(
        &self,
        instances: impl Iterator<Item = &'a Instance>,
        waits: bool,
        delay_max: Duration,
        now: Timestamp,
    ) -> bool {
        if !self.is_recent(now, delay_max) {
            return false;
        }
        let ran = |one: &Instance| one.started_at.map_or(Duration::ZERO, |started| now.since(started));
        let successors = instances.filter(|one| one.staged_at >= self.until && one.is_wanted());
        match successors.map(ran).max() {
            Some(longest) => longest < self.stable_time(),
            None => waits || now.since(self.until) < self.stable_time(),
        }
    }
}
