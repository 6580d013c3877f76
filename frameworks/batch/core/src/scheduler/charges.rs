//! Keeps the counts of limits in line with the jobs. Everything is derived, so a new leader or policy counts again.

use super::{
    counts::{Claim, Shortage},
    limits::{Counter, Need, running_needs, waiting_needs},
    queue::Level,
    size::Size,
};
use crate::{Batch, Element, Job, Refused, View};
use batch_api::{ElementId, JobId, Spec, policy::Policy, spec::Array};
use std::{collections::BTreeMap, sync::Arc};

/// Smaller jobs may pass a job that a limit holds for so long after its submission, in milliseconds.
const PASSING_MS: u64 = 10 * 60_000;

/// What has been added to the counts.
#[derive(Debug, Default)]
pub(crate) struct Charges {
    /// The elements of a chain of successors share one charge, which is given back with the last of them.
    running: BTreeMap<ElementId, Arc<Vec<Need>>>,
    waiting: BTreeMap<JobId, Vec<Need>>,
    /// The claims of each job.
    claims: BTreeMap<JobId, Vec<Counter>>,
}

fn needs_of_element(policy: &Policy, job: &Job, element: &Element) -> Vec<Need> {
    let job = job.for_element(Some(element));
    running_needs(policy, &job.user, &job.spec, job.spec.partitions().next(), || Size::of_element(&job, element))
}

impl View {
    /// A copy as it would be under another policy.
    #[must_use]
    pub fn with_policy(&self, policy: Arc<Policy>) -> Self {
        let mut counts = self.counts.without_jobs();
        for job in self.unended().filter(|job| job.tally.active > 0) {
            let running = job.elements.values().filter(|element| element.is_active() && !element.waits_on_agent());
            for element in running {
                counts.add(&needs_of_element(&policy, job, element));
            }
        }
        Self { policy, counts, ..self.clone() }
    }
}

impl Batch {
    /// Counts a new attempt. A successor names the element before it in its chain.
    pub(crate) fn count_begin(&mut self, id: ElementId, before: Option<ElementId>) {
        let (Some(job), Some(attempt)) = (self.view.jobs.get(&id.job), self.attempts.get_mut(&id)) else { return };
        let Some(element) = job.elements.get(&id.index) else { return };
        if !element.waits_on_agent() {
            attempt.counted_from_ms = element.running_ms.filter(|_| element.is_successor).unwrap_or(element.begun_ms);
            self.view.shares.begin(&self.view.policy, &job.for_element(Some(element)), attempt, self.now.wall.0);
        }
        if let Some(shared) = before.and_then(|before| self.charges.running.get(&before)).cloned() {
            self.charges.running.insert(id, shared);
            return;
        }
        let needs = needs_of_element(&self.view.policy, job, element);
        if !needs.is_empty() {
            self.view.counts.add(&needs);
            self.charges.running.insert(id, Arc::new(needs));
        }
    }

    /// An attempt has ended. The jobs that its limits held get another turn.
    pub(crate) fn count_end(&mut self, id: ElementId) {
        let Some(needs) = self.charges.running.remove(&id).and_then(Arc::into_inner) else { return };
        self.view.counts.subtract(&needs);
        for Need { counter, .. } in &needs {
            // The next round decides anew who is first.
            self.view.counts.claims.remove(counter);
            self.needs_revive |= self.queue.release(counter);
        }
        self.needs_revive |= !self.view.counts.oversized.is_empty();
    }

    /// Follows a change in the number of a job's waiting elements.
    pub(crate) fn count_waiting(&mut self, id: JobId) {
        if let Some(before) = self.charges.waiting.remove(&id) {
            self.view.counts.subtract(&before);
        }
        let Some(job) = self.view.jobs.get(&id) else { return };
        let needs = waiting_needs(&self.view.policy, &job.user, &job.spec, job.counts().waiting());
        if !needs.is_empty() {
            self.view.counts.add(&needs);
            self.charges.waiting.insert(id, needs);
        }
    }

    /// Counts all attempts again. A new leader does not know the chains, so it counts each successor, which errs on the
    /// safe side for the second that a successor may wait.
    pub(crate) fn recount(&mut self) {
        self.view.counts = self.view.counts.without_jobs();
        self.charges = Charges::default();
        self.view.shares.regroup(&self.view.policy, self.now.wall.0);
        self.share_other_work(1);
        self.count_other_work();
        let attempts: Vec<_> = self.attempts.iter().map(|(id, attempt)| (*id, attempt.chain.clone())).collect();
        let mut chains = BTreeMap::new();
        for (id, chain) in attempts {
            self.count_begin(id, chain.and_then(|chain| chains.insert(chain, id)));
        }
        let unended: Vec<JobId> = self.view.unended.iter().copied().collect();
        unended.into_iter().for_each(|id| self.count_waiting(id));
    }

    /// Counts again, and sorts all waiting jobs anew.
    pub(crate) fn on_policy_change(&mut self) {
        self.recount();
        self.queue.clear();
        self.view.reserved.clear();
        self.demands.invalidate();
        self.view.unended.iter().for_each(|id| self.dependencies.touch(*id));
        self.needs_revive = true;
    }

    /// Refuses a new job for which a limit on waiting jobs has no room.
    pub(crate) fn check_waiting_limit(&self, user: &str, spec: &Spec) -> Result<(), Refused> {
        let elements = spec.array.as_ref().map_or(1, Array::count);
        self.check_waiting(&waiting_needs(&self.view.policy, user, spec, elements))
    }

    /// The same for a job that gets another partition, QOS or account.
    pub(crate) fn check_waiting_move(&self, job: &Job, spec: &Spec) -> Result<(), Refused> {
        let counted = self.charges.waiting.get(&job.id).map(Vec::as_slice).unwrap_or_default();
        let mut needs = waiting_needs(&self.view.policy, &job.user, spec, job.counts().waiting());
        needs.retain(|need| counted.iter().all(|before| before.counter != need.counter));
        self.check_waiting(&needs)
    }

    fn check_waiting(&self, needs: &[Need]) -> Result<(), Refused> {
        let Some(shortage) = self.view.counts.shortage(JobId(0), Level::default(), needs) else { return Ok(()) };
        Err(Refused::Conflict(format!("{}: {shortage}", shortage.need.counter.reason().text())))
    }

    /// Keeps these parts of limits for a job that has waited long, and gives up its other claims. Two jobs therefore
    /// never wait for each other's.
    pub(super) fn claim(&mut self, job: &Job, level: Level, needs: &[Need]) {
        let is_overdue = self.now.wall.0 >= job.submitted_ms.saturating_add(PASSING_MS);
        let needs = needs.iter().filter(|need| is_overdue && need.amount <= need.most);
        let counters: Vec<Counter> = needs.clone().map(|need| need.counter.clone()).collect();
        self.keep_claims(job.id, counters);
        for need in needs {
            let claims = &mut self.view.counts.claims;
            if claims.get(&need.counter).is_none_or(|other| other.level < level) {
                claims.insert(need.counter.clone(), Claim { job: job.id, level, amount: need.amount });
            }
        }
    }

    /// Claims the limit that holds a job, unless it is only held by another's claim.
    pub(super) fn claim_against(&mut self, job: &Job, level: Level, shortage: &Shortage) {
        let needs = if shortage.kept_for.is_none() { std::slice::from_ref(&shortage.need) } else { &[] };
        self.claim(job, level, needs);
    }

    /// Gives up all claims of a job but these.
    pub(crate) fn keep_claims(&mut self, job: JobId, kept: Vec<Counter>) {
        for counter in self.charges.claims.remove(&job).into_iter().flatten().filter(|one| !kept.contains(one)) {
            if self.view.counts.claims.get(&counter).is_some_and(|claim| claim.job == job) {
                self.view.counts.claims.remove(&counter);
                self.needs_revive |= self.queue.release(&counter);
            }
        }
        if !kept.is_empty() {
            self.charges.claims.insert(job, kept);
        }
    }
}
