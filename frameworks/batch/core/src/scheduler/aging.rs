//! Bounds the wait of a wide job that the smaller jobs of lighter users keep passing. Each partition promotes one such
//! job at a time, and for at most half of the time, so fair share still decides in between.

use super::{backfill::could_fit, order::Next, placement::Needs, queue::Group, size::Size};
use crate::Batch;
use batch_api::{JobId, Spec};
use proto_types::time::Monotonic;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Smaller jobs may pass for at least this long.
const PASSING: Duration = Duration::from_secs(600);
const REVIEW_EVERY: Duration = Duration::from_secs(10);
/// A review looks at this many jobs, and compares this many of each partition with the agents.
const VISITS_MAX: usize = 5000;
const TRIED_MAX: usize = 10;

type Partition = Option<Arc<str>>;

#[derive(Debug, Default)]
pub(crate) struct Aging {
    partitions: BTreeMap<Partition, Slot>,
    next_review: Monotonic,
}

#[derive(Debug, Default)]
struct Slot {
    job: Option<(JobId, Stage)>,
    last_start: Option<(Arc<Group>, Arc<Spec>)>,
    /// The search for the next job begins after this one, so that a job that never starts blocks no other.
    skipped: Option<JobId>,
    /// No job is promoted before this time.
    paused_until: Monotonic,
}

#[derive(Debug, Clone, Copy)]
enum Stage {
    Waiting,
    Passed(Monotonic),
    Promoted(Monotonic),
}

impl Aging {
    pub(super) fn promoted(&self) -> impl Iterator<Item = JobId> {
        let jobs = self.partitions.values().filter_map(|slot| slot.job);
        jobs.filter(|(_, stage)| matches!(stage, Stage::Promoted(_))).map(|(job, _)| job)
    }

    pub(super) fn note_start(&mut self, group: &Arc<Group>, spec: &Arc<Spec>, now: Monotonic) {
        let slot = self.partitions.entry(group.partition.clone()).or_default();
        slot.last_start = Some((Arc::clone(group), Arc::clone(spec)));
        if let Some((_, stage @ Stage::Waiting)) = &mut slot.job {
            *stage = Stage::Passed(now);
        }
    }

    pub(super) fn forget(&mut self, id: JobId, now: Monotonic) {
        for slot in self.partitions.values_mut() {
            if let Some((_, Stage::Promoted(since))) = slot.job.take_if(|(job, _)| *job == id) {
                slot.paused_until = now + now.since(since);
                slot.skipped = None;
            }
        }
    }
}

impl Batch {
    pub(crate) fn age_jobs(&mut self) {
        let now = self.now.monotonic;
        if now < self.aging.next_review {
            return;
        }
        self.aging.next_review = now + REVIEW_EVERY;
        self.promote_passed_jobs();
        for (partition, jobs) in self.wide_jobs() {
            let slot = self.aging.partitions.entry(partition).or_default();
            let fits = |id: &&JobId| {
                self.view.jobs.get(*id).is_some_and(|job| could_fit(&Needs::of(&job.spec), &self.known_agents))
            };
            let tried: Vec<JobId> = jobs.into_iter().filter(|job| Some(*job) > slot.skipped).take(TRIED_MAX).collect();
            match tried.iter().find(fits) {
                Some(job) => slot.job = Some((*job, Stage::Waiting)),
                None => slot.skipped = tried.last().copied(),
            }
        }
    }

    fn promote_passed_jobs(&mut self) {
        let now = self.now.monotonic;
        for slot in self.aging.partitions.values_mut() {
            let Some((job, stage)) = slot.job else { continue };
            let collects_room = self.view.reserved.values().any(|(first, _)| *first == job)
                || self.competition.jobs(now).any(|other| other == job);
            match stage {
                Stage::Passed(since) if now >= slot.paused_until.max(since + PASSING) => {
                    slot.job = Some((job, Stage::Promoted(now)));
                    self.needs_revive = true;
                }
                Stage::Promoted(since) if now >= since + PASSING && !collects_room => {
                    slot.job = None;
                    slot.skipped = Some(job);
                }
                _ => {}
            }
        }
    }

    /// The jobs that are wider than the last one that started in their partition, if only fair share put that first.
    fn wide_jobs(&self) -> BTreeMap<Partition, BTreeSet<JobId>> {
        let mut wide = BTreeMap::<Partition, BTreeSet<JobId>>::new();
        let mut visits = 0;
        self.walk(|_, group, _, id| {
            let slot = self.aging.partitions.get(&group.partition).filter(|slot| slot.job.is_none());
            let last = slot.and_then(|slot| slot.last_start.as_ref());
            let Some((_, started)) = last.filter(|(other, _)| other.level == group.level && other.share != group.share)
            else {
                return Next::Group;
            };
            let is_wider =
                |spec: &Spec| (spec.exclusive && !started.exclusive) || Size::least(spec).exceeds(Size::least(started));
            if self.job(id).is_some_and(|job| is_wider(&job.spec)) {
                wide.entry(group.partition.clone()).or_default().insert(id);
            }
            visits += 1;
            if visits < VISITS_MAX { Next::Job } else { Next::Stop }
        });
        wide
    }
}
