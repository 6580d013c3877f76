//! Fair share: tracks the usage of users and accounts. Whoever has used less for their shares goes first.

use crate::{
    Batch, Job, View,
    store::{self, Key},
    tasks::attempts::Attempt,
};
use batch_api::policy::Policy;
use imbl::OrdMap;
use proto_types::{Now, ResourceName, Resources};
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, collections::BTreeMap};

/// After so long, use counts half. Slurm's default for fair share.
const HALF_LIFE_SECONDS: f64 = 7.0 * 86_400.0;

/// What runs counts as if it ran for so long yet, so that those who have used the same take turns.
const AHEAD_SECONDS: f64 = 3600.0;

/// So much memory costs as much as a processor.
const MEM_PER_CPU: f64 = 4096.0;

/// A graphics processor costs as much as so many others.
const CPUS_PER_GPU: f64 = 8.0;

/// What somebody used, as it counts at a time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Usage {
    /// In seconds of a processor.
    pub(crate) cpu_seconds: f64,
    /// When it counted so much, in milliseconds since 1970.
    pub(crate) at_ms: u64,
}

/// The sum of somebody's running attempts. It is not stored, because it follows from their starts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Running {
    attempts: u32,
    /// In processors.
    pub(super) cost: f64,
    /// What they had used at `at_ms`, in seconds of a processor.
    cpu_seconds: f64,
    at_ms: u64,
}

/// What everybody used, and what they have, by `USER`, `ACCOUNT/USER` or `ACCOUNT/`. The last is the sum of all below the
/// account. It is not stored, because the tree may change.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shares {
    pub(super) used: OrdMap<String, Usage>,
    pub(super) running: OrdMap<String, Running>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Share {
    pub user: String,
    /// The user with the lowest score goes first. In seconds of a processor.
    pub score: f64,
    /// What their runs so far still count, in seconds of a processor.
    pub used_cpu_seconds: f64,
    /// What their running jobs cost, in processors.
    pub running_cpus: f64,
    pub running_jobs: u32,
    pub waiting_jobs: u32,
}

impl View {
    /// The users who have usage or jobs that have not ended, those with the least usage in all accounts first.
    #[must_use]
    pub fn shares(&self, now: Now) -> Vec<Share> {
        let mut shares: BTreeMap<&str, Share> = BTreeMap::new();
        let user = |key| Some(split_key(key).1).filter(|user: &&str| !user.is_empty());
        for (user, usage) in self.shares.used.iter().filter_map(|(key, usage)| Some((user(key.as_str())?, usage))) {
            shares.entry(user).or_default().used_cpu_seconds += usage.at(now.wall.0);
        }
        for (user, running) in self.shares.running.iter().filter_map(|(key, one)| Some((user(key.as_str())?, one))) {
            let share = shares.entry(user).or_default();
            share.running_cpus += running.cost;
            share.used_cpu_seconds += running.used_at(now.wall.0);
        }
        for job in self.unended() {
            let share = shares.entry(&job.user).or_default();
            share.running_jobs += u32::from(job.tally.active > 0);
            share.waiting_jobs += u32::from(job.tally.active == 0);
        }
        let complete = |(user, share): (&str, Share)| Share {
            user: user.to_owned(),
            score: share.used_cpu_seconds + share.running_cpus * AHEAD_SECONDS,
            ..share
        };
        let mut shares: Vec<Share> = shares.into_iter().map(complete).collect();
        shares.sort_by(|one, other| one.score.total_cmp(&other.score));
        shares
    }
}

impl Usage {
    /// What it counts now.
    #[must_use]
    pub(crate) fn at(self, now_ms: u64) -> f64 {
        let age = now_ms.saturating_sub(self.at_ms) as f64 / 1000.0;
        self.cpu_seconds * (-age / HALF_LIFE_SECONDS).exp2()
    }
}

impl Running {
    /// What they have used until now.
    fn used_at(self, now_ms: u64) -> f64 {
        (self.cpu_seconds + self.cost * seconds_between(self.at_ms, now_ms)).max(0.0)
    }

    /// Adds the cost of an attempt from its start on. A negative cost takes that back.
    fn add(&mut self, cost: f64, from_ms: u64, now_ms: u64) {
        self.cpu_seconds += self.cost * seconds_between(self.at_ms, now_ms) + cost * seconds_between(from_ms, now_ms);
        self.cost = (self.cost + cost).max(0.0);
        self.at_ms = now_ms;
    }
}

/// Negative if the clock was set back, so that an attempt's end takes back exactly what it has added.
fn seconds_between(from_ms: u64, to_ms: u64) -> f64 {
    (to_ms as f64 - from_ms as f64) / 1000.0
}

/// What resources cost, in processors: whatever there is most of counts.
pub(crate) fn cost(resources: &Resources) -> f64 {
    let amount = |name| resources.scalar(&name).as_f64();
    cost_of_amounts(amount(ResourceName::Cpus), amount(ResourceName::Mem), amount(ResourceName::Gpus))
}

/// The same for processors, MiB and GPUs.
pub(crate) fn cost_of_amounts(cpus: f64, mem: f64, gpus: f64) -> f64 {
    cpus.max(mem / MEM_PER_CPU).max(gpus * CPUS_PER_GPU)
}

/// The name under which a job's usage is kept.
pub(super) fn key_of<'a>(policy: &Policy, job: &'a Job) -> Cow<'a, str> {
    key_in(policy, job.spec.account(), &job.user)
}

/// The same for a user's work in an account.
pub(super) fn key_in<'a>(policy: &Policy, account: Option<&str>, user: &'a str) -> Cow<'a, str> {
    let account = account.filter(|account| policy.accounts.contains_key(*account));
    account.map_or(Cow::Borrowed(user), |account| Cow::Owned(format!("{account}/{user}")))
}

/// The account and the user of a key. Either may be empty. A user's name has no slash.
pub(super) fn split_key(key: &str) -> (&str, &str) {
    key.rsplit_once('/').unwrap_or(("", key))
}

/// The keys of the accounts above a user's key, the nearest first.
pub(super) fn keys_above<'a>(policy: &'a Policy, key: &'a str) -> impl Iterator<Item = String> {
    let account = Some(split_key(key).0).filter(|account| policy.accounts.contains_key(*account));
    account.into_iter().flat_map(|account| policy.ancestors(account)).map(|account| format!("{account}/"))
}

/// The shares of a user or an account.
pub(super) fn shares_of(policy: &Policy, key: &str) -> u32 {
    let shares = match split_key(key) {
        (account, "") => policy.accounts.get(account).and_then(|account| account.shares),
        (_, user) => policy.users.get(user).and_then(|user| user.shares),
    };
    shares.unwrap_or(1)
}

impl Batch {
    /// Charges and stores the usage of an attempt that ends now.
    pub(crate) fn end_share(&mut self, job: &Job, attempt: &Attempt, held_ms: u64) {
        let key = key_of(&self.view.policy, job);
        let now_ms = self.now.wall.0;
        for key in keys_above(&self.view.policy, &key).chain([key.to_string()]) {
            self.view
                .shares
                .change_running(key, -1, |running| running.add(-attempt.cost, attempt.counted_from_ms, now_ms));
        }
        self.charge(&key, attempt.cost * held_ms as f64 / 1000.0);
    }

    /// Adds to the stored usage under a key, and to the sums of its accounts.
    pub(super) fn charge(&mut self, key: &str, cpu_seconds: f64) {
        let now_ms = self.now.wall.0;
        for account in keys_above(&self.view.policy, key) {
            self.view.shares.add_used(account, cpu_seconds, now_ms);
        }
        let usage = self.view.shares.add_used(key.to_owned(), cpu_seconds, now_ms);
        self.outbox.put(&Key::Usage(key.to_owned()), store::usage(usage));
    }
}

impl Shares {
    /// When anybody was last charged, in milliseconds since 1970.
    pub(crate) fn last_charge_ms(&self) -> Option<u64> {
        // The sums of accounts are made anew by each leader.
        let of_users = self.used.iter().filter(|(key, _)| !key.ends_with('/'));
        of_users.map(|(_, usage)| usage.at_ms).max()
    }

    /// Sums up the accounts anew, and forgets what runs.
    pub(super) fn regroup(&mut self, policy: &Policy, now_ms: u64) {
        let before = std::mem::take(self);
        for (key, usage) in before.used.into_iter().filter(|(key, _)| !key.ends_with('/')) {
            for account in keys_above(policy, &key) {
                let sum = self.used.entry(account).or_insert(Usage { cpu_seconds: 0.0, at_ms: now_ms });
                sum.cpu_seconds += usage.at(now_ms);
            }
            self.used.insert(key, usage);
        }
    }

    /// Of those with the same parent, whoever has less of this goes first.
    pub(super) fn score_per_share(&self, policy: &Policy, key: &str, now_ms: u64) -> f64 {
        match shares_of(policy, key) {
            0 => f64::INFINITY,
            shares => self.score(key, now_ms) / f64::from(shares),
        }
    }

    /// What was stored of somebody.
    pub(crate) fn recover(&mut self, user: String, usage: Usage) {
        self.used.insert(user, usage);
    }

    /// What the ended and the running attempts have used until now.
    pub(super) fn used_at(&self, key: &str, now_ms: u64) -> f64 {
        let ended = self.used.get(key).map_or(0.0, |usage| usage.at(now_ms));
        ended + self.running.get(key).map_or(0.0, |running| running.used_at(now_ms))
    }

    /// The usage so far, and what the running attempts are expected to add.
    pub(crate) fn score(&self, user: &str, now_ms: u64) -> f64 {
        self.used_at(user, now_ms) + self.running.get(user).map_or(0.0, |running| running.cost * AHEAD_SECONDS)
    }

    /// Forgets the users whose usage has faded to less than one second, and returns them.
    pub(crate) fn forget_decayed(&mut self, now_ms: u64) -> Vec<String> {
        let faded = self.used.iter().filter(|(_, usage)| usage.at(now_ms) < 1.0);
        let faded: Vec<String> = faded.map(|(user, _)| user.clone()).collect();
        for user in &faded {
            self.used.remove(user);
        }
        faded
    }

    /// An attempt of this job has started.
    pub(crate) fn begin(&mut self, policy: &Policy, job: &Job, attempt: &Attempt, now_ms: u64) {
        let key = key_of(policy, job);
        for key in keys_above(policy, &key).chain([key.to_string()]) {
            self.change_running(key, 1, |running| running.add(attempt.cost, attempt.counted_from_ms, now_ms));
        }
    }

    /// Counts other work like an attempt that had used `cpu_seconds` at `from_ms`. A negative sign takes that back.
    pub(super) fn count_other(
        &mut self,
        policy: &Policy,
        key: &str,
        sign: i32,
        (cost, cpu_seconds): (f64, f64),
        (from_ms, now_ms): (u64, u64),
    ) {
        for key in keys_above(policy, key).chain([key.to_owned()]) {
            self.change_running(key, sign, |running| {
                running.add(f64::from(sign) * cost, from_ms, now_ms);
                running.cpu_seconds += f64::from(sign) * cpu_seconds;
            });
        }
    }

    /// Changes a sum, and the number of its attempts. A sum without any is forgotten.
    fn change_running(&mut self, key: String, attempts: i32, change: impl FnOnce(&mut Running)) {
        let mut running = self.running.get(&key).copied().unwrap_or_default();
        running.attempts = running.attempts.saturating_add_signed(attempts);
        change(&mut running);
        if running.attempts == 0 {
            self.running.remove(&key);
        } else {
            self.running.insert(key, running);
        }
    }

    /// Returns all that is used under this key.
    fn add_used(&mut self, key: String, cpu_seconds: f64, now_ms: u64) -> Usage {
        let usage = self.used.entry(key).or_default();
        *usage = Usage { cpu_seconds: usage.at(now_ms) + cpu_seconds, at_ms: now_ms };
        *usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn use_fades_and_what_runs_counts_at_once() {
        let mut shares = Shares::default();
        let job = Job::new(batch_api::JobId(1), "ann".to_owned(), 0, batch_api::Spec::default());
        let attempt = Attempt::new(1, 2.0);
        shares.begin(&Policy::default(), &job, &attempt, 0);
        assert!(shares.score("ann", 0) > shares.score("ben", 0));
        assert_eq!(shares.used_at("ann", 100_000), 200.0);
        shares.change_running("ann".to_owned(), -1, |running| running.add(-2.0, 0, 100_000));
        shares.add_used("ann".to_owned(), 200.0, 100_000);
        assert_eq!(shares.score("ann", 100_000), 200.0);
        let week = 7 * 86_400_000;
        assert_eq!(shares.score("ann", 100_000 + week), 100.0);
        assert_eq!(shares.forget_decayed(7 * week).len(), 0);
        assert_eq!(shares.forget_decayed(8 * week), ["ann"]);
    }

    #[test]
    fn the_scarcest_resource_counts() {
        let cost = |text: &str| cost(&text.parse().unwrap());
        assert_eq!([cost("cpus:2;mem:512"), cost("cpus:1;mem:16384"), cost("cpus:1;gpus:1")], [2.0, 4.0, 8.0]);
    }
}
