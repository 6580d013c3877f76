//! Counts the room that each job takes in the store, and refuses jobs that would not fit.
//!
//! A job counts with all its elements from its submission on, so that work which was accepted can always run.

use super::json;
use crate::{Batch, Job, Refused, View};
use batch_api::{JobId, Spec};
use durable_core::StoreUsage;
use proto_types::{problem::Problem, wording::shell_word};
use std::collections::{BTreeMap, BTreeSet};

/// The usual sizes of a stored element, of each of its agents, and of a step.
const ELEMENT_BYTES: u64 = 300;
const AGENT_BYTES: u64 = 100;
const STEP_BYTES: u64 = 300;

/// Ended jobs may take this fraction of the budget. Others may take as much before they share their parts.
const SPARE_DIVISOR: u64 = 8;

#[derive(Debug, Default)]
pub(crate) struct Sizes {
    jobs: BTreeMap<JobId, Size>,
    /// Like [`View::store_usage`], with the jobs that have ended.
    all: StoreUsage,
    /// Those jobs by their ends, in milliseconds since 1970.
    pub(super) ended: BTreeSet<(u64, JobId)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Size {
    owner: String,
    /// The job's object and its script.
    record: u64,
    /// The same with its elements.
    total: u64,
    ended_ms: Option<u64>,
}

impl Sizes {
    pub(crate) fn new(budget: u64) -> Self {
        Self { all: StoreUsage::new(budget), ..Self::default() }
    }

    /// Whether the job is in the store.
    pub(super) fn has(&self, id: JobId) -> bool {
        self.jobs.contains_key(&id)
    }

    pub(super) fn of(&self, id: JobId) -> u64 {
        self.jobs.get(&id).map_or(0, |size| size.total)
    }
}

fn element_bytes(spec: &Spec) -> u64 {
    // More tasks than these rarely share an agent.
    ELEMENT_BYTES + AGENT_BYTES * u64::from(spec.nodes.unwrap_or(spec.tasks().div_ceil(16)))
}

fn bytes_of_elements(job: &Job) -> u64 {
    let count = if job.is_over() { job.elements.len() as u64 } else { job.tally.total.into() };
    count * element_bytes(&job.spec) + job.steps as u64 * STEP_BYTES
}

impl View {
    /// The warning that the store is getting full.
    #[must_use]
    pub fn store_problem(&self) -> Option<Problem> {
        self.store_usage.problem("jobs", |owner| format!("proffer job list --user {}", shell_word(owner)))
    }
}

impl Batch {
    /// Notes the size of a job's object and script.
    pub(super) fn count_record(&mut self, id: JobId, bytes: usize) {
        self.sizes.jobs.entry(id).or_default().record = bytes as u64;
        self.count_job(id);
    }

    /// Follows a change or the removal of a stored job.
    pub(crate) fn count_job(&mut self, id: JobId) {
        let Some(before) = self.sizes.jobs.get(&id) else { return };
        let after = self.job(id).map(|job| Size {
            owner: job.user.clone(),
            record: before.record,
            total: before.record + bytes_of_elements(job),
            ended_ms: job.ended_ms(),
        });
        if after.as_ref() == Some(before) {
            return;
        }
        let before = self.sizes.jobs.remove(&id).unwrap_or_default();
        before.ended_ms.map(|ended_ms| self.sizes.ended.remove(&(ended_ms, id)));
        if let Some(after) = after {
            self.change_usage(&after.owner, after.ended_ms.is_none(), 0, after.total);
            self.sizes.ended.extend(after.ended_ms.map(|ended_ms| (ended_ms, id)));
            self.sizes.jobs.insert(id, after);
        }
        self.change_usage(&before.owner, before.ended_ms.is_none(), before.total, 0);
    }

    pub(super) fn count_part(&mut self, owner: &str, before: u64, after: u64) {
        self.change_usage(owner, true, before, after);
    }

    fn change_usage(&mut self, owner: &str, is_live: bool, before: u64, after: u64) {
        self.sizes.all.change(owner, before, after, self.now.wall);
        if is_live {
            self.view.store_usage.change(owner, before, after, self.now.wall);
        }
    }

    pub(super) fn is_short_of_room(&self) -> bool {
        !self.has_room_for_copies(0)
    }

    pub(super) fn has_room_for_copies(&self, bytes: u64) -> bool {
        self.view.store_usage.total() + bytes <= self.config.store_bytes / SPARE_DIVISOR
    }

    /// How many bytes of ended jobs should leave the store.
    pub(super) fn excess_of_ended(&self) -> u64 {
        (self.sizes.all.total() - self.view.store_usage.total()).saturating_sub(self.config.store_bytes / SPARE_DIVISOR)
    }

    /// Checks that there is room for a new job.
    pub(crate) fn require_room(&self, owner: &str, spec: &Spec) -> Result<(), Refused> {
        let present = if self.is_short_of_room() { self.shared.bytes_present(owner, spec) } else { 0 };
        let elements = spec.array.as_ref().map_or(1, |array| array.count().into());
        self.require_bytes(owner, (json(spec).len() as u64).saturating_sub(present) + elements * element_bytes(spec))
    }

    /// Checks that there is room for the jobs that a job of `user` needs in the store. They may return from the archive.
    pub(crate) fn require_room_again(&self, user: &str, jobs: impl IntoIterator<Item = JobId>) -> Result<(), Refused> {
        let mut returning = BTreeMap::<&str, u64>::new();
        let mut of_others = BTreeMap::<&str, Vec<u64>>::new();
        for job in jobs.into_iter().collect::<BTreeSet<_>>().into_iter().filter_map(|id| self.job(id)) {
            let mut bytes = self.sizes.of(job.id);
            if !self.sizes.has(job.id) {
                bytes = job.spec.weight() as u64 + bytes_of_elements(job);
                *returning.entry(&job.user).or_default() += bytes;
            }
            if job.user != user && !self.is_awaited_by_other(job.id, &job.user) {
                of_others.entry(&job.user).or_default().push(bytes);
            }
        }
        of_others.into_iter().try_for_each(|(owner, sizes)| self.require_room_of_other(owner, sizes))?;
        returning.into_iter().try_for_each(|(owner, bytes)| self.require_bytes(owner, bytes))
    }

    fn is_awaited_by_other(&self, id: JobId, owner: &str) -> bool {
        self.dependencies.waiting_for(id).filter_map(|waiting| self.job(waiting)).any(|waiting| waiting.user != owner)
    }

    /// An awaited job stays in the store after its end, and counts for its owner, whose share others must not use up.
    fn require_room_of_other(&self, owner: &str, mut sizes: Vec<u64>) -> Result<(), Refused> {
        let awaited =
            self.sizes.jobs.iter().filter(|(id, size)| size.owner == owner && self.is_awaited_by_other(**id, owner));
        sizes.extend(awaited.map(|(_, size)| size.total));
        if sizes.len() == 1 || sizes.iter().sum::<u64>() <= self.config.store_bytes / SPARE_DIVISOR {
            return Ok(());
        }
        Err(Refused::Conflict(format!(
            "other owners wait for too many jobs of {owner}, which then stay in the store; leave out the dependency"
        )))
    }

    fn require_bytes(&self, owner: &str, bytes: u64) -> Result<(), Refused> {
        let refuse = |full| Refused::Conflict(format!("{full}; cancel jobs, or wait until some have ended"));
        self.view.store_usage.admit(owner, bytes).map_err(refuse)?;
        // Ended jobs stay within their share unless the archive lags, or they are still needed.
        let Some(full) = self.sizes.all.admit(owner, bytes).err().filter(|_| self.excess_of_ended() > 0) else {
            return Ok(());
        };
        Err(match self.sizes.ended.iter().any(|(_, id)| self.may_leave(*id)) {
            true => Refused::Busy(format!("{full}; ended jobs have yet to move to the archive")),
            false => Refused::Conflict(format!(
                "{full}; ended jobs count too, while other jobs wait for them or the accounting database lacks them"
            )),
        })
    }
}
