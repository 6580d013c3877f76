//! The order of the jobs of one level. At each step down the tree of accounts, whoever has used least for their shares
//! goes first, as in Slurm's Fair Tree. A user's jobs go by age.

use super::{
    fair_share::keys_above,
    placement::Shape,
    queue::{Group, GroupId, Level, Queue},
};
use crate::{Batch, Job, View};
use batch_api::{ElementId, JobId, Spec};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    sync::Arc,
};

/// A heap for each account and user, so that a start only changes the heaps above its user.
pub(super) struct Order {
    /// The root is the first.
    branches: Vec<Branch>,
    /// The way from the root to the user who has the turn.
    path: Vec<usize>,
    now_ms: u64,
}

#[derive(Default)]
struct Branch {
    key: String,
    is_user: bool,
    /// Of a user: the next job and the number of each group. Otherwise the score and the position of each child.
    turns: BinaryHeap<Reverse<(u64, u64)>>,
}

/// A waiting element that no limit holds.
#[derive(Debug, Clone)]
pub(crate) struct Candidate {
    pub(crate) element: ElementId,
    /// The description of its next attempt.
    pub(crate) spec: Arc<Spec>,
    pub(crate) partition: Option<Arc<str>>,
}

impl Order {
    pub(super) fn new(view: &View, queue: &Queue, level: Level, now_ms: u64) -> Self {
        let mut order = Self { branches: vec![Branch::default()], path: Vec::new(), now_ms };
        let mut groups: Vec<(GroupId, &Group, JobId)> = queue.groups(level).collect();
        // Equal scores go by position, and so by name.
        groups.sort_by(|one, other| one.1.share.cmp(&other.1.share));
        let mut accounts: BTreeMap<String, usize> = BTreeMap::new();
        for own in groups.chunk_by(|one, next| one.1.share == next.1.share) {
            let key = &own[0].1.share;
            let above: Vec<String> = keys_above(&view.policy, key).collect();
            let parent = above.into_iter().rev().fold(0, |parent, account| {
                *accounts.entry(account).or_insert_with_key(|key| order.add(view, parent, key.clone()))
            });
            let user = order.add(view, parent, key.clone());
            order.branches[user].is_user = true;
            order.branches[user].turns = own.iter().map(|(id, _, job)| Reverse((job.0, *id))).collect();
        }
        order
    }

    fn add(&mut self, view: &View, parent: usize, key: String) -> usize {
        let position = self.branches.len();
        self.branches.push(Branch { key, ..Branch::default() });
        let score = self.score(view, position);
        self.branches[parent].turns.push(Reverse((score, position as u64)));
        position
    }

    /// Scores are not negative, and the bits of such numbers are in the order of the numbers.
    fn score(&self, view: &View, branch: usize) -> u64 {
        view.shares.score_per_share(&view.policy, &self.branches[branch].key, self.now_ms).to_bits()
    }

    /// The group that has the turn, and its job.
    pub(super) fn first(&mut self) -> Option<(GroupId, JobId)> {
        self.path.clear();
        let mut at = 0;
        loop {
            let Some(Reverse((first, second))) = self.branches[at].turns.peek().copied() else {
                at = self.path.pop()?;
                self.branches[at].turns.pop();
                continue;
            };
            self.path.push(at);
            if self.branches[at].is_user {
                return Some((second, JobId(first)));
            }
            at = second as usize;
        }
    }

    /// The group that had the turn goes on with this job, or has no more.
    pub(super) fn advance(&mut self, next: Option<JobId>) {
        let Some(user) = self.path.last() else { return };
        let turns = &mut self.branches[*user].turns;
        if let Some((Reverse((_, group)), job)) = turns.pop().zip(next) {
            turns.push(Reverse((job.0, group)));
        }
    }

    /// The user who had the turn has started something.
    pub(super) fn rescore(&mut self, view: &View) {
        for step in 1..self.path.len() {
            let parent = self.path[step - 1];
            let child = self.path[step];
            let score = self.score(view, child);
            if let Some(mut first) = self.branches[parent].turns.peek_mut() {
                *first = Reverse((score, child as u64));
            }
        }
    }
}

/// Where a walk over the queue goes on.
pub(crate) enum Next {
    Job,
    Group,
    Stop,
}

impl Batch {
    /// Visits the first waiting elements that the limits would let start together. Equal jobs of a user follow each
    /// other, and are left out once `has_place` says no. `is_wanted` may only depend on a job's partition and QOS.
    pub(crate) fn visit_startable(
        &self,
        most: usize,
        is_wanted: impl Fn(&Job) -> bool,
        mut has_place: impl FnMut(&Candidate) -> bool,
    ) {
        let mut visited = 0;
        let mut placed = BTreeSet::new();
        let mut counts = self.view.counts.clone();
        self.walk(|id, group, shape, head| {
            if !self.job(head).is_some_and(|job| is_wanted(job)) {
                return Next::Group;
            }
            for job in self.queue.alike(id, shape).filter_map(|job| self.job(job)) {
                if placed.contains(&job.id) {
                    continue;
                }
                for index in job.ready.iter().take(job.free_array_slots() as usize) {
                    if visited >= most {
                        return Next::Stop;
                    }
                    if counts.shortage(job.id, group.level, &group.needs).is_some() {
                        return Next::Group;
                    }
                    visited += 1;
                    let element = ElementId { job: job.id, index: *index };
                    let partition = group.partition.clone();
                    if !has_place(&Candidate { element, spec: job.spec_of(*index), partition }) {
                        return Next::Job;
                    }
                    counts.add(&group.needs);
                    placed.insert(job.id);
                }
            }
            Next::Job
        });
    }

    /// Finds the first job of each partition. Rounds cannot tell, because a full cluster has none.
    pub(crate) fn note_first_waiting(&mut self) {
        if !std::mem::take(&mut self.queue.is_changed) {
            return;
        }
        let mut first: BTreeMap<Option<Arc<str>>, JobId> = BTreeMap::new();
        if self.view.has_partitions() || !self.view.policy.is_empty() {
            self.walk(|_, group, _, job| {
                first.entry(group.partition.clone()).or_insert(job);
                Next::Group
            });
        }
        self.view.first_waiting =
            first.into_iter().map(|(name, job)| (name.as_deref().unwrap_or_default().to_owned(), job)).collect();
    }

    /// Visits the first job of each shape in each group, unless a limit holds it.
    pub(crate) fn walk(&self, mut visit: impl FnMut(GroupId, &Arc<Group>, &Arc<Shape>, JobId) -> Next) {
        let counts = &self.view.counts;
        for level in std::iter::successors(self.queue.level_below(None), |level| self.queue.level_below(Some(*level))) {
            let mut order = Order::new(&self.view, &self.queue, level, self.now.wall.0);
            while let Some((id, from)) = order.first() {
                let next = match self.queue.next(id, from) {
                    Some((_, job, _)) if counts.shortage_if_placed(job, level).is_some() => Next::Job,
                    Some((group, job, shape)) => match counts.shortage(job, level, &group.needs) {
                        None => visit(id, group, shape, job),
                        Some(shortage) if shortage.kept_for.is_some_and(|other| self.queue.is_in(other, id)) => {
                            Next::Job
                        }
                        Some(_) => Next::Group,
                    },
                    None => Next::Group,
                };
                match next {
                    Next::Job => order.advance(self.queue.next(id, JobId(from.0 + 1)).map(|(_, job, _)| job)),
                    Next::Group => order.advance(None),
                    Next::Stop => return,
                }
            }
        }
    }
}
