//! How much of each limit is in use, and whether a job fits into the rest.

use super::{
    limits::{Counter, Need},
    queue::Level,
};
use crate::OtherWork;
use batch_api::JobId;
use imbl::OrdMap;
use std::{collections::BTreeMap, sync::Arc};

/// Only what the policy limits is counted.
#[derive(Debug, Clone, Default)]
pub(crate) struct Counts {
    used: OrdMap<Counter, u64>,
    pub(crate) other_work: Arc<OtherWork>,
    /// What that work takes of each limit.
    pub(super) other_counts: Arc<BTreeMap<Counter, u64>>,
    pub(super) claims: OrdMap<Counter, Claim>,
    /// Jobs that fit their limits by their least size, but not with what they would have got on the offered agents.
    pub(crate) oversized: OrdMap<JobId, Need>,
}

/// A part of a limit that is kept for a job which has waited long, so that smaller jobs cannot pass it for ever.
#[derive(Debug, Clone, Copy)]
pub(super) struct Claim {
    pub(super) job: JobId,
    pub(super) level: Level,
    pub(super) amount: u64,
}

/// A limit that has too little left for a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Shortage {
    pub(crate) need: Need,
    pub(crate) used: u64,
    /// Set if there would be enough without what is kept for this other job.
    pub(crate) kept_for: Option<JobId>,
}

impl Counts {
    /// These counts without any job.
    pub(super) fn without_jobs(&self) -> Self {
        Self { other_work: Arc::clone(&self.other_work), ..Self::default() }
    }

    pub(crate) fn used(&self, counter: &Counter) -> u64 {
        self.used.get(counter).copied().unwrap_or(0).saturating_add(self.of_other_work(counter))
    }

    pub(crate) fn of_other_work(&self, counter: &Counter) -> u64 {
        self.other_counts.get(counter).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, needs: &[Need]) {
        for Need { counter, amount, .. } in needs {
            match self.used.get_mut(counter) {
                Some(used) => *used += amount,
                None => drop(self.used.insert(counter.clone(), *amount)),
            }
        }
    }

    pub(super) fn subtract(&mut self, needs: &[Need]) {
        for Need { counter, amount, .. } in needs {
            let Some(used) = self.used.get_mut(counter) else { continue };
            *used = used.saturating_sub(*amount);
            if *used == 0 {
                self.used.remove(counter);
            }
        }
    }

    /// The first limit that keeps a job of this level from starting now.
    pub(crate) fn shortage(&self, job: JobId, level: Level, needs: &[Need]) -> Option<Shortage> {
        needs.iter().find_map(|need| {
            let used = self.used(&need.counter);
            let wanted = used.saturating_add(need.amount);
            if wanted > need.most {
                return Some(Shortage { need: need.clone(), used, kept_for: None });
            }
            let claim = self.claims.get(&need.counter).filter(|claim| claim.job != job && claim.level >= level)?;
            let kept_for = Some(claim.job);
            (wanted.saturating_add(claim.amount) > need.most).then(|| Shortage { need: need.clone(), used, kept_for })
        })
    }

    /// The same by what the job would have got when it last had a place.
    pub(crate) fn shortage_if_placed(&self, job: JobId, level: Level) -> Option<Shortage> {
        self.shortage(job, level, std::slice::from_ref(self.oversized.get(&job)?))
    }
}
