//! Sorts a job that only waits for the policy or for room into the groups of the queue.

use super::{
    eligible::{last_start_ms, own_reservation},
    fair_share::key_of,
    limits::running_needs,
    placement::Shape,
    queue::{Group, GroupId, Level},
};
use crate::{Batch, Job, status::policy_reason::obstacle};
use batch_api::{ElementId, JobId, Spec, policy::Policy};
use std::sync::Arc;

impl Job {
    /// The description of an element's next attempt. A retry may need more than the job asked for.
    pub(crate) fn spec_of(&self, index: u32) -> Arc<Spec> {
        let element = self.elements.get(&index);
        element.map_or_else(|| Arc::clone(&self.spec), |element| element.spec_for_attempt(&self.spec))
    }

    pub(crate) fn has_grown(&self, index: u32) -> bool {
        !Arc::ptr_eq(&self.spec_of(index), &self.spec)
    }

    /// The description of the element that starts next.
    pub(crate) fn next_spec(&self) -> Arc<Spec> {
        self.ready.get_min().map_or_else(|| Arc::clone(&self.spec), |index| self.spec_of(*index))
    }
}

pub(crate) fn level_of(policy: &Policy, spec: &Spec, partition: Option<&str>) -> Level {
    Level {
        partition: partition.and_then(|name| policy.partitions.get(name)).map_or(0, |one| one.priority),
        qos: spec.qos().and_then(|name| policy.qos.get(name)).map_or(0, |one| one.priority),
        job: spec.priority,
    }
}

impl Batch {
    /// Puts a job into the queue, in those of its partitions in which the policy lets it start.
    pub(crate) fn enqueue(&mut self, id: JobId) {
        let Some(job) = self.view.jobs.get(&id) else { return };
        let spec = job.next_spec();
        let policy = &self.view.policy;
        let now_ms = self.now.wall.0;
        let own = own_reservation(policy, &spec);
        if self.queue.has(id, &spec) && own.is_none_or(|own| now_ms < last_start_ms(own)) {
            return;
        }
        let times = own.into_iter().flat_map(|own| [own.start.0, last_start_ms(own)]);
        times.filter(|at| *at > now_ms).for_each(|at| self.queue.wake_at(at, ElementId { job: id, index: 0 }));
        let mut partitions = self.view.partitions_for(&spec);
        partitions.retain(|partition| obstacle(policy, &job.user, &spec, *partition, now_ms).is_none());
        let mut excesses = Vec::new();
        let group = |partition: Option<&str>| {
            let mut needs = running_needs(policy, &job.user, &spec, partition, || self.view.expected_size(&spec));
            // A smaller agent may yet be offered, so the job stays in the rounds.
            excesses.extend(needs.iter().find(|need| need.is_too_large()).cloned());
            needs.retain(|need| !need.is_too_large());
            Group {
                level: level_of(policy, &spec, partition),
                share: key_of(policy, job).into_owned(),
                partition: partition.map(Arc::from),
                qos: spec.qos().filter(|name| policy.qos.contains_key(*name)).map(str::to_owned),
                needs,
            }
        };
        let groups: Vec<Group> = partitions.into_iter().map(group).collect();
        let shape = if Arc::ptr_eq(&spec, &job.spec) { Arc::clone(&job.shape) } else { Arc::new(Shape::of(&spec)) };
        self.end_waiting(id);
        if excesses.len() == groups.len()
            && let Some(need) = excesses.into_iter().next()
        {
            // It must neither collect room nor preempt others.
            self.view.counts.oversized.insert(id, need);
        }
        for changed in self.queue.insert(id, spec, shape, groups) {
            let first = self.queue.next(changed, JobId(0)).map(|(group, job, _)| (Arc::clone(group), job));
            if first.is_some_and(|(group, job)| !self.hold_if_limited(changed, &group, job)) {
                self.needs_revive = true;
            }
        }
    }

    /// Takes a group out of the rounds if a limit holds this job of it. It then neither asks for offers nor keeps the
    /// backfill reservation.
    pub(super) fn hold_if_limited(&mut self, id: GroupId, group: &Group, job: JobId) -> bool {
        let Some(shortage) = self.view.counts.shortage(job, group.level, &group.needs) else { return false };
        // If the limit is kept for a job of the same group, the group needs its turns. An older job takes the claim's place.
        if let Some(other) = shortage.kept_for.filter(|other| self.queue.is_in(*other, id)) {
            if other < job {
                return true;
            }
            self.keep_claims(other, Vec::new());
            return self.hold_if_limited(id, group, job);
        }
        let name = group.partition.as_deref().unwrap_or_default();
        if let Some((first, _)) = self.view.reserved.get(name).copied().filter(|(one, _)| self.queue.is_in(*one, id)) {
            self.view.reserved.remove(name);
            self.keep_claims(first, Vec::new());
        }
        if let Some(job) = self.job(job).cloned() {
            self.claim_against(&job, group.level, &shortage);
        }
        self.queue.hold(id, shortage.need.counter);
        true
    }

    pub(super) fn give_up_reservation(&mut self, id: JobId) {
        while let Some(name) = self.view.reserved.iter().find(|(_, (job, _))| *job == id).map(|(name, _)| name.clone())
        {
            self.view.reserved.remove(&name);
        }
    }

    /// Gives up what is kept for a job that starts, or that no longer waits as it did.
    pub(crate) fn end_waiting(&mut self, id: JobId) {
        self.give_up_reservation(id);
        self.aging.forget(id, self.now.monotonic);
        self.competition.forget(id);
        if self.view.counts.oversized.contains_key(&id) {
            self.view.counts.oversized.remove(&id);
        }
        self.keep_claims(id, Vec::new());
    }
}
