//! A scheduling round: goes through the queue in order, and starts the jobs that fit.

mod answer;
mod limits;
mod retries;
mod strategy;

use super::{
    backfill::{NEVER, Reservation},
    counts::Shortage,
    nodes::Node,
    order::Order,
    placement::{Needs, NodeResources, Shape},
    queue::{Group, GroupId, Level},
};
use crate::{
    Batch, Job, View,
    status::statistics::note_round,
    tasks::{launch::Gang, successors::ChainHead},
};
use batch_api::{ElementId, JobId, Spec};
use proto_types::{ResourceName, Scalar, resources::Quantities};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use strategy::Rankings;

/// A round must not take long: so many different needs that have no place are looked at in each partition, and so
/// many jobs at all.
const BLOCKED_MAX: usize = 500;
pub(crate) const TURNS_MAX: u32 = 50_000;

/// For so many jobs of a partition it is tried to keep a place.
pub(super) const RESERVATIONS_TRIED: u32 = 10;

/// Shapes of tasks whose search for a place goes on where it stopped.
const SEARCHES_MAX: usize = 64;

pub(crate) struct Round {
    /// Those with the least processors first, so that small tasks leave the large ones whole. Those with GPUs come last.
    pub(crate) nodes: Vec<Node>,
    /// What each of them has free.
    pub(crate) free: Vec<Quantities>,
    now_ms: u64,
    pub(crate) gangs: Vec<Gang>,
    /// The backfill reservations, for the first job of each partition that has no place.
    pub(crate) reservations: Vec<PartitionReservation>,
    /// The launched tasks that may get successors.
    pub(crate) chain_heads: Vec<ChainHead>,
    partitions: BTreeMap<Option<Arc<str>>, Blocked>,
    pub(crate) turns: u32,
    /// Single tasks of the same partition and shape, and the first node where another may fit.
    searches: Vec<(Option<Arc<str>>, Arc<Shape>, usize)>,
    rankings: Rankings,
    /// The limits that jobs of a group and shape would exceed at their places.
    oversized: BTreeMap<(GroupId, Arc<Shape>), Shortage>,
    /// Whether a gang has no place because agents were used for others in this round.
    is_gang_blocked: bool,
    /// Whether the offers of some nodes are declined.
    has_declined: bool,
}

/// The backfill reservation of one partition.
pub(crate) struct PartitionReservation {
    pub(crate) job: JobId,
    pub(crate) partition: Option<Arc<str>>,
    pub(crate) reservation: Reservation,
}

/// What has no place in one partition.
#[derive(Default)]
struct Blocked {
    shapes: BTreeSet<Arc<Shape>>,
    /// For so many jobs it was tried to keep a place.
    tried: u32,
}

/// The turn of a job in one of its groups.
pub(crate) struct Turn {
    pub(crate) id: GroupId,
    pub(crate) group: Arc<Group>,
    pub(crate) job: JobId,
    pub(crate) shape: Arc<Shape>,
}

/// An element that looks for a place.
struct Search<'a> {
    spec: &'a Spec,
    needs: &'a Needs<'a>,
    turn: &'a Turn,
    ends_ms: u64,
}

/// What became of the turn of a job.
enum StartResult {
    Begun,
    /// Nothing more of it may begin now.
    Done,
    Blocked,
    /// Nothing of its group may begin now.
    GroupDone,
}

impl Batch {
    /// Begins what has a place. Everything else that is offered is declined.
    pub(crate) fn begin_jobs(&mut self) {
        if self.nodes.expire(self.now.monotonic) {
            self.competition.note_loss(self.now.monotonic);
        }
        if self.nodes.is_empty() || !self.view.subscribed {
            return;
        }
        let mut round = Round::new(self.nodes.take(), self.now.wall.0);
        let reserved_before = self.view.reserved.clone();
        self.begin_preemptors(&mut round);
        let mut next = self.queue.level_below(None);
        while next.is_some_and(|level| self.begin_level(&mut round, level)) {
            next = self.queue.level_below(next);
        }
        // A job without the reservation may never get a place, so it must not keep limits from others.
        for (job, _) in reserved_before.values() {
            if self.view.reserved.values().all(|(now, _)| now != job) && self.queue.groups_of(*job).next().is_some() {
                self.keep_claims(*job, Vec::new());
            }
        }
        self.add_successors(&mut round);
        note_round(&mut self.view.statistics, round.turns);
        self.note_leftovers(&round.nodes);
        self.use_offers(round);
    }

    fn turns_of(&self, job: JobId) -> Vec<Turn> {
        let groups = self.queue.groups_of(job);
        groups.map(|(id, group, shape)| Turn { id, group: Arc::clone(group), job, shape: Arc::clone(shape) }).collect()
    }

    /// The turns that go first in their level, so that fair share does not scatter the room that they have collected.
    pub(crate) fn early_turns(&self) -> Vec<Turn> {
        let jobs = self.aging.promoted().chain(self.competition.jobs(self.now.monotonic));
        jobs.flat_map(|job| self.turns_of(job)).collect()
    }

    /// Jobs for which others were preempted go first, and nobody gets the agents that they still wait for.
    fn begin_preemptors(&mut self, round: &mut Round) {
        for job in self.preemptors() {
            for turn in self.turns_of(job) {
                if matches!(self.try_start(round, &turn), StartResult::Begun) {
                    break;
                }
            }
        }
        self.keep_for_preemptors(&mut round.nodes, &mut round.free);
    }

    /// Begins jobs of one level: whoever used least has the next turn. False: nothing is left to be given.
    fn begin_level(&mut self, round: &mut Round, level: Level) -> bool {
        let mut begun = BTreeSet::new();
        for turn in self.early_turns().iter().filter(|turn| turn.group.level == level) {
            if !begun.contains(&turn.job) && matches!(self.try_start(round, turn), StartResult::Begun) {
                begun.insert(turn.job);
            }
        }
        let mut order = Order::new(&self.view, &self.queue, level, self.now.wall.0);
        while let Some((id, from)) = order.first() {
            let Some((group, job, shape)) = self.queue.next(id, from) else {
                order.advance(None);
                continue;
            };
            let turn = Turn { id, group: Arc::clone(group), job, shape: Arc::clone(shape) };
            let result = self.try_start(round, &turn);
            let from = match result {
                StartResult::Begun => Some(job),
                StartResult::Blocked if !self.config.backfill || round.is_over(self.queue.shapes()) => return false,
                StartResult::Done | StartResult::Blocked => Some(JobId(job.0 + 1)),
                StartResult::GroupDone => None,
            };
            order.advance(from.and_then(|from| self.queue.next(id, from)).map(|(_, job, _)| job));
            if matches!(result, StartResult::Begun) {
                order.rescore(&self.view);
            }
        }
        true
    }

    fn try_start(&mut self, round: &mut Round, turn: &Turn) -> StartResult {
        round.turns += 1;
        let Group { partition, level, .. } = &*turn.group;
        let blocked = round.blocked_in(partition.as_ref());
        if blocked.shapes.contains(&turn.shape) {
            return StartResult::Blocked;
        }
        if blocked.shapes.len() >= BLOCKED_MAX {
            return StartResult::GroupDone;
        }
        if self.hold_if_limited(turn.id, &turn.group, turn.job) {
            return StartResult::Done;
        }
        let Some(job) = self.job(turn.job).cloned() else { return StartResult::Done };
        let Some(index) = job.ready.get_min().copied().filter(|_| job.free_array_slots() > 0) else {
            return StartResult::Done;
        };
        let spec = job.spec_of(index);
        let needs = Needs::of(&spec);
        let ends_ms =
            spec.time_limit_seconds.map_or(NEVER, |limit| round.now_ms.saturating_add(limit.saturating_mul(1000)));
        let search = Search { spec: &spec, needs: &needs, turn, ends_ms };
        // A preference must not make a job wait that could start on fewer or other agents.
        let elsewhere = job.failed_element(index).and_then(|failed| round.find_elsewhere(&self.view, &search, failed));
        let preferred = elsewhere.or_else(|| round.find_by(spec.strategy?.0, &self.view, &search));
        let preferred = preferred.filter(|places| self.excess(round, &job, &search, places).is_none());
        if let Some(places) = preferred.or_else(|| round.find(&self.view, &search)) {
            let Some(places) = self.within_limits(round, &job, &search, places) else { return StartResult::Done };
            self.end_waiting(job.id);
            self.aging.note_start(&turn.group, &spec, self.now.monotonic);
            if self.choose_partition(&job, partition.as_deref()) {
                round.reservations.retain(|one| one.job != job.id);
                round.partitions.values_mut().for_each(|blocked| _ = blocked.shapes.remove(&turn.shape));
            }
            self.launch(round, &job, ElementId { job: job.id, index }, &needs, &places, ends_ms);
            self.name_demand(round, turn, &places);
            round.rankings.note_used(&places);
            return StartResult::Begun;
        }
        if self.view.counts.shortage_if_placed(job.id, *level).is_some() {
            return StartResult::Done;
        }
        self.wait_for_room(round, &job, &search);
        StartResult::Blocked
    }

    /// Keeps room for an element that has no place among the offers.
    fn wait_for_room(&mut self, round: &mut Round, job: &Job, search: &Search<'_>) {
        let Search { spec, needs, turn, .. } = *search;
        let Group { partition, level, .. } = &*turn.group;
        let places = round.find_with_declined(&self.view, search);
        let places = places.filter(|places| self.excess(round, job, search, places).is_none());
        for (index, _) in places.into_iter().flatten() {
            round.nodes[index].is_awaited = true;
            round.nodes[index].is_taken = true;
        }
        round.blocked_in(partition.as_ref()).shapes.insert(Arc::clone(&turn.shape));
        let may_keep = round.reservations.iter().all(|one| one.partition != *partition && one.job != job.id);
        if may_keep && round.blocked_in(partition.as_ref()).tried < RESERVATIONS_TRIED {
            round.blocked_in(partition.as_ref()).tried += 1;
            if self.keep_place(round, job.id, (spec, needs), partition.as_ref()) {
                self.claim(job, *level, &turn.group.needs);
            }
            self.protect_kept_room(round, turn, (spec, needs));
        }
    }

    /// A job with several partitions stays in the one in which it first starts. Returns whether it had several.
    fn choose_partition(&mut self, job: &Job, partition: Option<&str>) -> bool {
        let Some(name) = partition.filter(|name| job.spec.partition() != Some(*name)) else { return false };
        self.change_job(job.id, |job| {
            Arc::make_mut(&mut job.spec).set_name("partition", name.to_owned());
            job.shape = Arc::new(Shape::of(&job.spec));
        });
        true
    }
}

impl Round {
    fn new(mut nodes: Vec<Node>, now_ms: u64) -> Self {
        nodes.sort_by_cached_key(|node| {
            (node.has_gpus(), node.packing.left().scalar(&ResourceName::Cpus), node.agent.clone())
        });
        let free = nodes.iter().map(|node| node.packing.left().quantities()).collect();
        Self {
            has_declined: nodes.iter().any(|node| node.declined.is_some()),
            nodes,
            free,
            now_ms,
            gangs: Vec::new(),
            reservations: Vec::new(),
            chain_heads: Vec::new(),
            partitions: BTreeMap::new(),
            turns: 0,
            searches: Vec::new(),
            rankings: Rankings::default(),
            oversized: BTreeMap::new(),
            is_gang_blocked: false,
        }
    }

    fn blocked_in(&mut self, partition: Option<&Arc<str>>) -> &mut Blocked {
        self.partitions.entry(partition.cloned()).or_default()
    }

    /// Whether it is not worth going on: none of the queue's shapes has a place, nobody has a processor or memory to
    /// give, or it took long enough.
    fn is_over(&self, shapes: usize) -> bool {
        let blocked: usize = self.partitions.values().map(|blocked| blocked.shapes.len()).sum();
        if blocked == shapes || self.turns >= TURNS_MAX {
            return true;
        }
        let has = |free: &Quantities, name| free.get(&name) > Scalar::ZERO;
        // The nodes are filled from the front.
        !self.free.iter().rev().any(|free| has(free, ResourceName::Cpus) || has(free, ResourceName::Mem))
    }

    /// Where the tasks of an element have their place, and how many of them at each; none: not all have one.
    fn find(&mut self, view: &View, search: &Search<'_>) -> Option<Vec<(usize, u32)>> {
        let needs = search.needs;
        if needs.tasks == 1 && !needs.exclusive {
            return self.find_one(view, search).map(|index| vec![(index, 1)]);
        }
        // All or nothing is said of whole offers, so those that others use already will not do.
        let is_free = |index: usize| self.nodes[index].launched.is_empty();
        let fit = |index| if is_free(index) { self.fit(view, index, search) } else { 0 };
        let fits: Vec<_> = (0..self.nodes.len()).map(|index| (index, fit(index))).collect();
        let found = self.place(needs, &fits);
        self.is_gang_blocked |= found.is_none() && !(0..self.nodes.len()).all(is_free);
        found
    }

    /// Where the element would have its place if the declined room were on offer.
    fn find_with_declined(&self, view: &View, search: &Search<'_>) -> Option<Vec<(usize, u32)>> {
        if !self.has_declined {
            return None;
        }
        let fit = |index: usize| {
            if self.nodes[index].launched.is_empty() { self.planned_fit(view, index, search) } else { 0 }
        };
        self.place(search.needs, &(0..self.nodes.len()).map(fit).enumerate().collect::<Vec<_>>())
    }

    /// Uses agents with GPUs only if the others are not enough.
    fn place(&self, needs: &Needs<'_>, fits: &[(usize, u32)]) -> Option<Vec<(usize, u32)>> {
        let among = |count: usize| needs.place(&fits[..count], self.nodes[..count].iter().map(|node| &*node.info));
        let without_gpus = self.nodes.partition_point(|node| !node.has_gpus());
        (1..fits.len()).contains(&without_gpus).then(|| among(without_gpus)).flatten().or_else(|| among(fits.len()))
    }

    /// Where a single task has its place. What had no room for one like it has none later in the round.
    fn find_one(&mut self, view: &View, search: &Search<'_>) -> Option<usize> {
        let partition = &search.turn.group.partition;
        let shape = &search.turn.shape;
        let known = self.searches.iter().position(|known| known.1 == *shape && known.0 == *partition);
        let from = known.map_or(0, |known| self.searches.swap_remove(known).2);
        let has_room = |index: &usize| self.nodes[*index].is_open() && self.fit(view, *index, search) > 0;
        let found = (from..self.nodes.len()).find(has_room);
        self.searches.truncate(SEARCHES_MAX);
        self.searches.insert(0, (partition.clone(), Arc::clone(shape), found.unwrap_or(self.nodes.len())));
        found
    }

    /// How many tasks fit at a node without being in the way of a job for which something is kept there.
    fn fit(&self, view: &View, index: usize, search: &Search<'_>) -> u32 {
        if self.nodes[index].declined.is_some() { 0 } else { self.planned_fit(view, index, search) }
    }

    /// The same, unless the node takes no more tasks in this round, or a gang would have to share its offers.
    fn usable_fit(&self, view: &View, index: usize, search: &Search<'_>) -> u32 {
        let node = &self.nodes[index];
        let needs = search.needs;
        let is_usable = if needs.tasks == 1 && !needs.exclusive { node.is_open() } else { node.launched.is_empty() };
        if is_usable { self.fit(view, index, search) } else { 0 }
    }

    /// The same for room that may be declined.
    fn planned_fit(&self, view: &View, index: usize, search: &Search<'_>) -> u32 {
        let node = &self.nodes[index];
        let Search { spec, needs, turn, ends_ms } = search;
        if node.is_taken || node.deadline_ms.is_some_and(|deadline| *ends_ms > deadline) {
            return 0;
        }
        let lacks_port = needs.needs_port && node.packing.left().ports().is_empty();
        if lacks_port || !view.may_use(spec, turn.group.partition.as_deref(), &node.agent, &node.info, self.now_ms) {
            return 0;
        }
        let unprotected = (!node.protected.is_empty()).then(|| self.free[index].minus(&node.protected));
        let is_whole = node.is_whole && unprotected.is_none();
        let room = |free| needs.fits(&NodeResources { info: &node.info, free, is_whole });
        let spares = self.reservations.iter().filter_map(|one| one.reservation.spare(&node.agent, *ends_ms));
        spares.chain(&unprotected).fold(room(&self.free[index]), |fits, spare| fits.min(room(spare)))
    }
}
