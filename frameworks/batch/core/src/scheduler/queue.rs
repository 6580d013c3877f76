//! The jobs that may start, in groups that have the same turn and the same limits.

use super::{
    limits::{Counter, Need},
    placement::Shape,
};
use batch_api::{ElementId, JobId, Spec};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

/// The priorities of a job. A higher level goes first, whatever its users have used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Level {
    pub(crate) partition: i32,
    pub(crate) qos: i32,
    pub(crate) job: i32,
}

/// Names jobs that start by age, and that a limit holds all together or not at all.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Group {
    pub(crate) level: Level,
    /// Whose usage decides its turn: `ACCOUNT/USER`, or the user.
    pub(crate) share: String,
    pub(crate) partition: Option<Arc<str>>,
    pub(crate) qos: Option<String>,
    pub(crate) needs: Vec<Need>,
}

pub(crate) type GroupId = u64;

/// The jobs that may begin, and the elements that may later.
#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    ids: BTreeMap<Arc<Group>, GroupId>,
    last_id: GroupId,
    groups: BTreeMap<GroupId, Members>,
    /// The groups that no limit is known to hold. Only they take part in rounds, and need offers.
    open: BTreeMap<Level, BTreeSet<GroupId>>,
    /// The others, by the limit that holds them.
    held: BTreeMap<Counter, BTreeSet<GroupId>>,
    /// The number of groups that have each shape, by partition.
    shapes: BTreeMap<(Option<Arc<str>>, Arc<Shape>), usize>,
    places: BTreeMap<JobId, Place>,
    /// Elements and jobs that wait for a time, in milliseconds since 1970.
    later: BTreeSet<(u64, ElementId)>,
    /// Set by every change, and cleared by whoever follows the first jobs.
    pub(crate) is_changed: bool,
}

#[derive(Debug, Clone)]
struct Members {
    group: Arc<Group>,
    /// Only the first job of a shape can start, so a round never looks at the others.
    by_shape: BTreeMap<Arc<Shape>, BTreeSet<JobId>>,
    heads: BTreeMap<JobId, Arc<Shape>>,
    held_by: Option<Counter>,
}

/// A job is in one group for each of its partitions.
#[derive(Debug, Clone)]
struct Place {
    spec: Arc<Spec>,
    shape: Arc<Shape>,
    groups: Vec<GroupId>,
}

impl Queue {
    /// Whether the job is in the queue with this description.
    pub(crate) fn has(&self, job: JobId, spec: &Arc<Spec>) -> bool {
        self.places
            .get(&job)
            .is_some_and(|place| !place.groups.is_empty() && (Arc::ptr_eq(&place.spec, spec) || place.spec == *spec))
    }

    /// Puts a job into these groups, and no others. Returns those in which a round could now decide differently.
    pub(crate) fn insert(
        &mut self,
        job: JobId,
        spec: Arc<Spec>,
        shape: Arc<Shape>,
        groups: Vec<Group>,
    ) -> Vec<GroupId> {
        let before = self.take_out(job);
        let groups: Vec<GroupId> = groups.into_iter().map(|group| self.id_of(group)).collect();
        let mut changed = groups.clone();
        changed.retain(|id| self.change(*id, &shape, |jobs| jobs.insert(job)));
        self.places.insert(job, Place { spec, shape, groups });
        // Only now, so that a group keeps its number during a round.
        before.into_iter().for_each(|id| self.drop_if_empty(id));
        changed
    }

    /// Removes a job, if it is in the queue.
    pub(crate) fn remove(&mut self, job: JobId) {
        self.take_out(job).into_iter().for_each(|id| self.drop_if_empty(id));
    }

    /// Removes all jobs, and keeps the times.
    pub(crate) fn clear(&mut self) {
        *self = Self { later: std::mem::take(&mut self.later), is_changed: true, ..Self::default() };
    }

    fn take_out(&mut self, job: JobId) -> Vec<GroupId> {
        let Some(Place { shape, groups, .. }) = self.places.remove(&job) else { return Vec::new() };
        for id in &groups {
            self.change(*id, &shape, |jobs| jobs.remove(&job));
        }
        groups
    }

    fn id_of(&mut self, group: Group) -> GroupId {
        if let Some(id) = self.ids.get(&group) {
            return *id;
        }
        self.last_id += 1;
        let id = self.last_id;
        let group = Arc::new(group);
        self.open.entry(group.level).or_default().insert(id);
        self.ids.insert(Arc::clone(&group), id);
        self.groups.insert(id, Members { group, by_shape: BTreeMap::new(), heads: BTreeMap::new(), held_by: None });
        id
    }

    fn drop_if_empty(&mut self, id: GroupId) {
        if self.groups.get(&id).is_some_and(|members| members.heads.is_empty())
            && let Some(Members { group, held_by, .. }) = self.groups.remove(&id)
        {
            self.ids.remove(&group);
            match held_by {
                Some(counter) => unlist(&mut self.held, &counter, id),
                None => unlist(&mut self.open, &group.level, id),
            }
        }
    }

    /// Changes the jobs of one shape in a group. Returns whether the first of them has changed.
    fn change(&mut self, id: GroupId, shape: &Arc<Shape>, change: impl FnOnce(&mut BTreeSet<JobId>) -> bool) -> bool {
        let Some(members) = self.groups.get_mut(&id) else { return false };
        let jobs = members.by_shape.entry(Arc::clone(shape)).or_default();
        let before = jobs.first().copied();
        change(jobs);
        let after = jobs.first().copied();
        if before == after {
            return false;
        }
        self.is_changed = true;
        if let Some(before) = before {
            members.heads.remove(&before);
        }
        match after {
            Some(after) => drop(members.heads.insert(after, Arc::clone(shape))),
            None => drop(members.by_shape.remove(shape)),
        }
        let key = (members.group.partition.clone(), Arc::clone(shape));
        let groups = self.shapes.entry(key.clone()).or_default();
        *groups = *groups + usize::from(before.is_none()) - usize::from(after.is_none());
        if *groups == 0 {
            self.shapes.remove(&key);
        }
        true
    }

    /// Leaves a group out of rounds until something of this limit is given back.
    pub(crate) fn hold(&mut self, id: GroupId, counter: Counter) {
        let Some(members) = self.groups.get_mut(&id).filter(|members| members.held_by.is_none()) else { return };
        unlist(&mut self.open, &members.group.level, id);
        self.held.entry(counter.clone()).or_default().insert(id);
        members.held_by = Some(counter);
        self.is_changed = true;
    }

    /// Lets the groups that a limit holds take part again. Returns whether there are any.
    pub(crate) fn release(&mut self, counter: &Counter) -> bool {
        let Some(ids) = self.held.remove(counter) else { return false };
        for id in ids {
            let Some(members) = self.groups.get_mut(&id) else { continue };
            members.held_by = None;
            self.open.entry(members.group.level).or_default().insert(id);
        }
        self.is_changed = true;
        true
    }

    /// Whether no job may begin.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The number of distinct pairs of a partition and a shape.
    pub(crate) fn shapes(&self) -> usize {
        self.shapes.len()
    }

    /// The highest level below this one, or the highest of all.
    pub(crate) fn level_below(&self, level: Option<Level>) -> Option<Level> {
        let below = (Bound::Unbounded, level.map_or(Bound::Unbounded, Bound::Excluded));
        self.open.range(below).next_back().map(|(level, _)| *level)
    }

    /// The open groups of a level, each with its oldest job.
    pub(crate) fn groups(&self, level: Level) -> impl Iterator<Item = (GroupId, &Group, JobId)> {
        self.open.get(&level).into_iter().flatten().filter_map(|id| {
            let members = self.groups.get(id)?;
            Some((*id, &*members.group, *members.heads.keys().next()?))
        })
    }

    /// The oldest job of an open group, from this number on, that is the first of its shape.
    pub(crate) fn next(&self, id: GroupId, from: JobId) -> Option<(&Arc<Group>, JobId, &Arc<Shape>)> {
        let members = self.groups.get(&id).filter(|members| members.held_by.is_none())?;
        members.heads.range(from..).next().map(|(job, shape)| (&members.group, *job, shape))
    }

    /// The open groups of a job, each with the job's shape.
    pub(crate) fn groups_of(&self, job: JobId) -> impl Iterator<Item = (GroupId, &Arc<Group>, &Arc<Shape>)> {
        self.places.get(&job).into_iter().flat_map(move |place| {
            place.groups.iter().filter_map(move |id| Some((*id, self.next(*id, JobId(0))?.0, &place.shape)))
        })
    }

    /// All jobs of one shape in a group, the oldest first.
    pub(crate) fn alike(&self, id: GroupId, shape: &Shape) -> impl Iterator<Item = JobId> {
        self.groups.get(&id).and_then(|members| members.by_shape.get(shape)).into_iter().flatten().copied()
    }

    /// The number of jobs of one shape in a group.
    pub(crate) fn count_alike(&self, id: GroupId, shape: &Shape) -> usize {
        self.groups.get(&id).and_then(|members| members.by_shape.get(shape)).map_or(0, BTreeSet::len)
    }

    /// Whether a job is in a group.
    pub(crate) fn is_in(&self, job: JobId, id: GroupId) -> bool {
        self.places.get(&job).is_some_and(|place| place.groups.contains(&id))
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

fn unlist<K: Ord>(index: &mut BTreeMap<K, BTreeSet<GroupId>>, key: &K, id: GroupId) {
    if index.get_mut(key).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
        index.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduler::limits::{Measure, Scope};

    fn insert(queue: &mut Queue, id: u64, priority: i32, cpus: f64) -> Vec<GroupId> {
        let spec = Arc::new(Spec { priority, cpus, ..Spec::default() });
        let group = Group { level: Level { job: priority, ..Level::default() }, ..Group::default() };
        queue.insert(JobId(id), Arc::clone(&spec), Arc::new(Shape::of(&spec)), vec![group])
    }

    #[test]
    fn only_the_first_job_of_a_shape_gets_a_turn() {
        let mut queue = Queue::default();
        assert_eq!([insert(&mut queue, 1, 0, 1.0), insert(&mut queue, 2, 5, 1.0)], [[1], [2]]);
        assert_eq!(insert(&mut queue, 1, 9, 1.0), [3], "another place is news");
        assert!(insert(&mut queue, 3, 9, 1.0).is_empty(), "it cannot start before job 1");
        assert_eq!((insert(&mut queue, 4, 9, 2.0), queue.shapes()), (vec![3], 2));
        let levels = std::iter::successors(queue.level_below(None), |level| queue.level_below(Some(*level)));
        assert_eq!(levels.map(|level| level.job).collect::<Vec<_>>(), [9, 5]);
        let next = |queue: &Queue, from| queue.next(3, JobId(from)).map(|(_, job, _)| job.0);
        assert_eq!([0, 2, 5].map(|from| next(&queue, from)), [Some(1), Some(4), None]);
        queue.remove(JobId(1));
        assert_eq!(next(&queue, 0), Some(3));
        (1..=4).for_each(|job| queue.remove(JobId(job)));
        assert!(queue.is_empty() && queue.ids.is_empty() && queue.shapes() == 0);
    }

    #[test]
    fn a_held_group_needs_no_offers() {
        let mut queue = Queue::default();
        let counter = Counter { measure: Measure::Cpus, scope: Scope::User, name: "ann".to_owned(), user: None };
        insert(&mut queue, 1, 0, 1.0);
        queue.hold(1, counter.clone());
        insert(&mut queue, 2, 0, 2.0);
        assert!(queue.is_empty());
        assert!(queue.release(&counter) && !queue.is_empty());
        queue.hold(1, counter.clone());
        (1..=2).for_each(|job| queue.remove(JobId(job)));
        assert!(!queue.release(&counter));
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
