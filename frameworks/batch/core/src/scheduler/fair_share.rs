//! Fair share: tracks each user's usage. Users with less usage go first.

use crate::View;
use imbl::OrdMap;
use proto_types::{Now, ResourceName, Resources};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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

/// What all users used, and what they have.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shares {
    used: OrdMap<String, Usage>,
    running: OrdMap<String, f64>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Share {
    pub user: String,
    /// The user with the lowest score goes first. In seconds of a processor.
    pub score: f64,
    /// What their ended runs still count, in seconds of a processor.
    pub used_cpu_seconds: f64,
    /// What their running jobs cost, in processors.
    pub running_cpus: f64,
    pub running_jobs: u32,
    pub waiting_jobs: u32,
}

impl View {
    /// The users who have usage or jobs that have not ended, in the order in which their jobs start.
    #[must_use]
    pub fn shares(&self, now: Now) -> Vec<Share> {
        let mut shares: BTreeMap<&str, Share> = BTreeMap::new();
        for (user, usage) in &self.shares.used {
            shares.entry(user).or_default().used_cpu_seconds = usage.at(now.wall.0);
        }
        for job in self.unended() {
            let share = shares.entry(&job.user).or_default();
            share.running_jobs += u32::from(job.tally.active > 0);
            share.waiting_jobs += u32::from(job.tally.active == 0);
        }
        let complete = |(user, share): (&str, Share)| Share {
            user: user.to_owned(),
            score: self.shares.score(user, now.wall.0),
            running_cpus: self.shares.running.get(user).copied().unwrap_or_default(),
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

/// What resources cost, in processors: whatever there is most of counts.
pub(crate) fn cost(resources: &Resources) -> f64 {
    let amount = |name| resources.scalar(&name).as_f64();
    let gpus = amount(ResourceName::Gpus) * CPUS_PER_GPU;
    amount(ResourceName::Cpus).max(amount(ResourceName::Mem) / MEM_PER_CPU).max(gpus)
}

impl Shares {
    /// What was stored of somebody.
    pub(crate) fn recover(&mut self, user: String, usage: Usage) {
        self.used.insert(user, usage);
    }

    /// Whoever has less of this goes first.
    pub(crate) fn score(&self, user: &str, now_ms: u64) -> f64 {
        let used = self.used.get(user).map_or(0.0, |usage| usage.at(now_ms));
        used + self.running.get(user).map_or(0.0, |cost| cost * AHEAD_SECONDS)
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

    /// Something of theirs was begun.
    pub(crate) fn begin(&mut self, user: &str, cost: f64) {
        *self.running.entry(user.to_owned()).or_default() += cost;
    }

    /// It is over; tells what they used in all.
    pub(crate) fn end(&mut self, user: &str, cost: f64, since_ms: u64, now_ms: u64) -> Usage {
        if let Some(running) = self.running.get_mut(user) {
            *running -= cost;
            // What is left of floating point arithmetic is nothing.
            if *running < 0.001 {
                self.running.remove(user);
            }
        }
        let before = self.used.get(user).map_or(0.0, |usage| usage.at(now_ms));
        let seconds = now_ms.saturating_sub(since_ms) as f64 / 1000.0;
        let usage = Usage { cpu_seconds: before + cost * seconds, at_ms: now_ms };
        self.used.insert(user.to_owned(), usage);
        usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn use_fades_and_what_runs_counts_at_once() {
        let mut shares = Shares::default();
        shares.begin("ann", 2.0);
        assert!(shares.score("ann", 0) > shares.score("ben", 0));
        let usage = shares.end("ann", 2.0, 0, 100_000);
        assert_eq!(usage.cpu_seconds, 200.0);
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
