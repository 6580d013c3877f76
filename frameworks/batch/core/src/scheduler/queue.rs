//! The jobs that may start, in their order: higher priority first, then the user with less usage, then the older job.

use super::placement::Shape;
use crate::{ElementId, Job, JobId};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

/// The jobs that may begin, and the elements that may later.
#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    /// Only the first job of a bucket can start, so a round never looks at the others.
    buckets: BTreeMap<Arc<Bucket>, BTreeSet<JobId>>,
    /// The first job of each bucket, by priority and user.
    heads: BTreeMap<i32, BTreeMap<Arc<str>, BTreeSet<JobId>>>,
    /// The number of buckets of each shape.
    shapes: BTreeMap<Arc<Shape>, usize>,
    /// The bucket of each job.
    places: BTreeMap<JobId, Arc<Bucket>>,
    /// Elements and jobs that wait for a time, in milliseconds since 1970.
    later: BTreeSet<(u64, ElementId)>,
}

/// Names the jobs that only differ in age, as far as a round is concerned.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Bucket {
    priority: i32,
    user: Arc<str>,
    shape: Arc<Shape>,
}

impl Queue {
    /// Adds a job, or moves it to its present priority. Returns whether a round could now decide differently.
    pub(crate) fn insert(&mut self, job: &Job) -> bool {
        if self.places.get(&job.id).is_some_and(|bucket| bucket.priority == job.spec.priority) {
            return false;
        }
        self.remove(job.id);
        let bucket =
            Bucket { priority: job.spec.priority, user: job.user.as_str().into(), shape: Arc::clone(&job.shape) };
        let bucket =
            self.buckets.get_key_value(&bucket).map_or_else(|| Arc::new(bucket), |(known, _)| Arc::clone(known));
        let is_first = self.change(&bucket, |jobs| jobs.insert(job.id));
        self.places.insert(job.id, bucket);
        is_first
    }

    /// Removes a job, if it is in the queue.
    pub(crate) fn remove(&mut self, job: JobId) {
        if let Some(bucket) = self.places.remove(&job) {
            self.change(&bucket, |jobs| jobs.remove(&job));
        }
    }

    /// Changes the jobs of a bucket. Returns whether its first job has changed.
    fn change(&mut self, bucket: &Arc<Bucket>, change: impl FnOnce(&mut BTreeSet<JobId>) -> bool) -> bool {
        let jobs = self.buckets.entry(Arc::clone(bucket)).or_default();
        let before = jobs.first().copied();
        change(jobs);
        let after = jobs.first().copied();
        if before == after {
            return false;
        }
        if after.is_none() {
            self.buckets.remove(bucket);
        }
        let buckets = self.shapes.entry(Arc::clone(&bucket.shape)).or_default();
        *buckets = *buckets + usize::from(before.is_none()) - usize::from(after.is_none());
        if *buckets == 0 {
            self.shapes.remove(&bucket.shape);
        }
        self.replace_head(bucket, before, after);
        true
    }

    fn replace_head(&mut self, bucket: &Bucket, before: Option<JobId>, after: Option<JobId>) {
        let level = self.heads.entry(bucket.priority).or_default();
        let heads = level.entry(Arc::clone(&bucket.user)).or_default();
        heads.extend(after);
        if before.is_some_and(|before| heads.remove(&before)) && heads.is_empty() {
            level.remove(&bucket.user);
        }
        if level.is_empty() {
            self.heads.remove(&bucket.priority);
        }
    }

    /// Whether no job may begin.
    pub(crate) fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    /// The number of distinct shapes.
    pub(crate) fn shapes(&self) -> usize {
        self.shapes.len()
    }

    /// The highest priority below this one, or the highest of all.
    pub(crate) fn priority_below(&self, priority: Option<i32>) -> Option<i32> {
        let below = (Bound::Unbounded, priority.map_or(Bound::Unbounded, Bound::Excluded));
        self.heads.range(below).next_back().map(|(priority, _)| *priority)
    }

    /// Who has jobs of a priority.
    pub(crate) fn users(&self, priority: i32) -> impl Iterator<Item = &Arc<str>> {
        self.heads.get(&priority).into_iter().flat_map(BTreeMap::keys)
    }

    /// A user's oldest job after this one that is the first of its shape.
    pub(crate) fn next(&self, priority: i32, user: &str, after: Option<JobId>) -> Option<JobId> {
        let jobs = self.heads.get(&priority)?.get(user)?;
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        jobs.range((from, Bound::Unbounded)).next().copied()
    }

    /// An element, or the job of it, has to be looked at then.
    pub(crate) fn wake_at(&mut self, at_ms: u64, element: ElementId) {
        self.later.insert((at_ms, element));
    }

    /// Those whose time has come.
    pub(crate) fn due(&mut self, now_ms: u64) -> Vec<ElementId> {
        let mut due = Vec::new();
        while let Some(first) = self.later.first().copied().filter(|(at, _)| *at <= now_ms) {
            self.later.remove(&first);
            due.push(first.1);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_stand_by_priority_and_user() {
        let mut queue = Queue::default();
        let job = |id, priority, user: &str, cpus| {
            Job::new(JobId(id), user.to_owned(), 0, crate::Spec { priority, cpus, ..crate::Spec::default() })
        };
        assert!(queue.insert(&job(1, 0, "ann", 1.0)));
        assert!(!queue.insert(&job(1, 0, "ann", 1.0)));
        assert!(queue.insert(&job(2, 5, "ben", 1.0)));
        assert!(queue.insert(&job(1, 9, "ann", 1.0)), "another place is news");
        assert!(!queue.insert(&job(3, 9, "ann", 1.0)), "it cannot start before job 1");
        assert!(queue.insert(&job(4, 9, "ann", 2.0)));
        assert_eq!([None, Some(9), Some(5)].map(|above| queue.priority_below(above)), [Some(9), Some(5), None]);
        assert_eq!((queue.users(9).count(), queue.shapes()), (1, 2));
        let next = |after: Option<u64>| queue.next(9, "ann", after.map(JobId));
        assert_eq!([next(None), next(Some(1)), next(Some(4))], [Some(JobId(1)), Some(JobId(4)), None]);
        queue.remove(JobId(1));
        assert_eq!(queue.next(9, "ann", None), Some(JobId(3)));
        for job in 1..=4 {
            queue.remove(JobId(job));
        }
        assert!(queue.is_empty() && queue.priority_below(None).is_none() && queue.shapes() == 0);
    }

    #[test]
    fn times_come_in_their_order() {
        let mut queue = Queue::default();
        let element = |job| ElementId { job: JobId(job), index: 0 };
        queue.wake_at(20, element(1));
        queue.wake_at(10, element(2));
        assert_eq!(queue.due(15), [element(2)]);
        assert_eq!(queue.due(20), [element(1)]);
        assert!(queue.due(u64::MAX).is_empty());
    }
}
