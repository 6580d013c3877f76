//! Counts what owners hold outside of jobs: in their own frameworks, pools, containers and services.

use super::{
    fair_share::{cost_of_amounts, key_in},
    limits::{Counter, Measure, Scope},
};
use crate::{Batch, accounting::Measurement, store::Key};
use batch_api::policy::Policy;
use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

/// The measures of a budget, in the order of its amounts.
const MEASURES: [Measure; 3] = [Measure::Cpus, Measure::Mem, Measure::Gpus];

/// The work outside of jobs that goes on. Amounts are CPUs, MiB and GPUs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtherWork {
    /// What each owner holds, in thousandths.
    pub held: BTreeMap<String, [u64; 3]>,
    /// The period that has not ended.
    pub current: UsagePeriod,
    pub measurement: Measurement,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UsagePeriod {
    /// In milliseconds since 1970.
    pub end_ms: u64,
    /// The amounts of each owner, times milliseconds.
    pub used: BTreeMap<String, [u64; 3]>,
}

impl OtherWork {
    /// How much this work takes of the limits of its owners and of their default accounts.
    fn counts(&self, policy: &Policy) -> BTreeMap<Counter, u64> {
        let mut counts = BTreeMap::<Counter, u64>::new();
        // Services belong to their group, which has no limits.
        for (user, [cpus, mem, gpus]) in self.held.iter().filter(|(owner, _)| !owner.starts_with("group:")) {
            let accounts = policy.default_account(user).into_iter().flat_map(|account| policy.ancestors(account));
            let of_accounts = accounts.flat_map(|name| [None, Some(user)].map(|user| (Scope::Account, name, user)));
            for (scope, name, user) in of_accounts.chain([(Scope::User, user.as_str(), None)]) {
                for (measure, amount) in MEASURES.into_iter().zip([*cpus, mem.div_ceil(1000), gpus.div_ceil(1000)]) {
                    let counter = Counter { measure, scope, name: name.to_owned(), user: user.cloned() };
                    *counts.entry(counter).or_default() += amount;
                }
            }
        }
        counts
    }
}

/// The cost in processors of amounts in thousandths. For amounts times milliseconds, it is in seconds of a processor.
fn cost(amounts: [u64; 3]) -> f64 {
    let [cpus, mem, gpus] = amounts.map(|amount| amount as f64 / 1000.0);
    cost_of_amounts(cpus, mem, gpus)
}

/// Whether an owner can have a fair share. On a cluster without credentials, tasks may name anything.
fn is_name(owner: &str) -> bool {
    !owner.is_empty() && !owner.contains('/')
}

/// Other work names no account, so it counts for its owner's default account.
fn key_of_other_work<'a>(policy: &Policy, owner: &'a str) -> Cow<'a, str> {
    key_in(policy, policy.default_account(owner), owner)
}

impl Batch {
    pub(crate) fn on_other_work(&mut self, work: OtherWork) {
        self.on_measurement(work.measurement);
        self.share_other_work(-1);
        let before = std::mem::replace(&mut self.view.counts.other_work, Arc::new(work));
        self.share_other_work(1);
        if before.held != self.view.counts.other_work.held {
            self.count_other_work();
        }
    }

    /// Counts the work that goes on for the limits, and wakes the jobs that have waited for it.
    pub(super) fn count_other_work(&mut self) {
        let counts = &mut self.view.counts;
        let before = std::mem::replace(&mut counts.other_counts, Arc::new(counts.other_work.counts(&self.view.policy)));
        for (counter, _) in before.iter().filter(|(counter, amount)| counts.of_other_work(counter) < **amount) {
            self.needs_revive |= self.queue.release(counter) || !counts.oversized.is_empty();
        }
    }

    /// Adds the work that goes on to the fair shares, or with a negative sign takes it out.
    pub(super) fn share_other_work(&mut self, sign: i32) {
        let work = &self.view.counts.other_work;
        let policy = &self.view.policy;
        let held = work.held.iter().map(|(owner, held)| (owner, cost(*held), 0.0));
        let used = work.current.used.iter().map(|(owner, used)| (owner, 0.0, cost(*used)));
        for (owner, cost, cpu_seconds) in held.chain(used).filter(|(owner, ..)| is_name(owner)) {
            let times = (work.current.end_ms, self.now.wall.0);
            self.view.shares.count_other(policy, &key_of_other_work(policy, owner), sign, (cost, cpu_seconds), times);
        }
    }

    /// Charges ended periods, each once.
    pub(crate) fn on_other_usage(&mut self, periods: &[UsagePeriod]) {
        let policy = Arc::clone(&self.view.policy);
        let billed_ms = self.view.other_work_billed_ms;
        for period in periods.iter().filter(|period| period.end_ms > billed_ms) {
            for (owner, used) in period.used.iter().filter(|(owner, _)| is_name(owner)) {
                self.charge(&key_of_other_work(&policy, owner), cost(*used));
            }
            self.view.other_work_billed_ms = period.end_ms;
            self.outbox.put(&Key::OtherWork, period.end_ms.to_string().into_bytes());
        }
    }
}
