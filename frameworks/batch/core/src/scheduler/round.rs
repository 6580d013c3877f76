//! A scheduling round: goes through the queue in order, and starts the jobs that fit.

use super::{
    backfill::{NEVER, Reservation},
    maintenance::Maintenance,
    nodes::Node,
    placement::{Demand, NodeResources, Shape},
};
use crate::{
    Batch, Body, ElementId, Job, JobId,
    tasks::{launch::Gang, successors::ChainHead},
};
use proto_types::{
    AgentId, Filters, ResourceName, Scalar, resources::Quantities, scheduling::Acceptance, task::Launch,
};
use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
    sync::Arc,
    time::Duration,
};

/// A round must not take long: so many different needs that have no place are looked at, and so many jobs at all.
const BLOCKED_MAX: usize = 500;
pub(crate) const TURNS_MAX: u32 = 50_000;

/// For so many jobs it is tried to keep a place.
const RESERVATIONS_TRIED: u32 = 10;

/// For so long offers are held that the first job needs together with others.
const HOLD: Duration = Duration::from_secs(15);

/// What is refused for a while although something waits: more of the agent, or a new job, brings it back sooner.
const REFUSE: Duration = Duration::from_secs(60);

/// What the first job needs, and must be given to others for a moment.
const REFUSE_NEEDED: Duration = Duration::from_secs(1);

/// Shapes of tasks whose search for a place goes on where it stopped.
const SEARCHES_MAX: usize = 64;

pub(crate) struct Round {
    /// Those with the least processors first, so that small tasks leave the large ones whole.
    pub(crate) nodes: Vec<Node>,
    /// What each of them has free.
    pub(crate) free: Vec<Quantities>,
    maintenance: Maintenance,
    now_ms: u64,
    pub(crate) gangs: Vec<Gang>,
    /// What is kept for the first job that has no place.
    pub(crate) reservation: Option<Reservation>,
    /// The job that has the reservation.
    pub(crate) reserved_for: Option<JobId>,
    /// The launched tasks that may get successors.
    pub(crate) chain_heads: Vec<ChainHead>,
    /// The shapes that have no place.
    blocked: BTreeSet<Arc<Shape>>,
    pub(crate) turns: u32,
    tried: u32,
    /// Single tasks of the same shape, and the first node where another may fit.
    searches: Vec<(Arc<Shape>, usize)>,
    /// Whether a gang has no place because agents were used for others in this round.
    is_gang_blocked: bool,
}

/// What became of the turn of a job.
enum StartResult {
    Begun,
    /// Nothing more of it may begin now.
    Done,
    Blocked,
}

impl Batch {
    /// Begins what has a place. Everything else that is offered is refused, or held for the first job that waits.
    pub(crate) fn begin_jobs(&mut self) {
        if self.nodes.is_empty() || !self.view.subscribed {
            return;
        }
        let mut round = Round::new(self.nodes.take(), self.view.maintenance.clone(), self.now.wall.0);
        let mut level = self.queue.priority_below(None);
        while level.is_some_and(|priority| self.begin_level(&mut round, priority)) {
            level = self.queue.priority_below(level);
        }
        self.add_successors(&mut round);
        self.use_offers(round);
    }

    /// Begins jobs of one priority: whoever used least has the next turn. False: nothing is left to be given.
    fn begin_level(&mut self, round: &mut Round, priority: i32) -> bool {
        let now = self.now.wall.0;
        // Scores are not negative, and the bits of such numbers are in the order of the numbers.
        let score = |batch: &Self, user: &str| batch.view.shares.score(user, now).to_bits();
        let mut turns: BinaryHeap<_> =
            self.queue.users(priority).map(|user| Reverse((score(self, user), Arc::clone(user), None))).collect();
        while let Some(Reverse((_, user, after))) = turns.pop() {
            let Some(job) = self.queue.next(priority, &user, after).and_then(|id| self.job(id).cloned()) else {
                continue;
            };
            let after = match self.try_start(round, &job) {
                StartResult::Begun => after,
                StartResult::Done => Some(job.id),
                StartResult::Blocked if round.blocked.len() == self.queue.shapes() || round.is_over() => return false,
                StartResult::Blocked => Some(job.id),
            };
            turns.push(Reverse((score(self, &user), user, after)));
        }
        true
    }

    fn try_start(&mut self, round: &mut Round, job: &Job) -> StartResult {
        let Some(index) = job.ready.get_min().copied().filter(|_| job.free_array_slots() > 0) else {
            return StartResult::Done;
        };
        round.turns += 1;
        if round.blocked.contains(&job.shape) {
            return StartResult::Blocked;
        }
        let demand = Demand::of(&job.spec);
        let ends_ms = job.spec.time_limit().map_or(NEVER, |limit| {
            self.now.wall.0.saturating_add(u64::try_from(limit.as_millis()).unwrap_or(u64::MAX))
        });
        if let Some(places) = round.find(&demand, job, ends_ms) {
            self.view.expected.take_if(|(id, _)| *id == job.id);
            self.view.reserved_for.take_if(|id| *id == job.id);
            self.launch(round, job, ElementId { job: job.id, index }, &demand, &places, ends_ms);
            return StartResult::Begun;
        }
        round.blocked.insert(Arc::clone(&job.shape));
        if round.reservation.is_none() && round.tried < RESERVATIONS_TRIED {
            round.tried += 1;
            round.reservation = self.reserve(job, &demand, &round.nodes);
            round.reserved_for = round.reservation.as_ref().map(|_| job.id);
            self.view.reserved_for = round.reserved_for;
            self.view.expected =
                round.reservation.as_ref().map(|one| (job.id, one.at_ms)).filter(|(_, at)| *at != NEVER);
        }
        StartResult::Blocked
    }

    /// Finds a reservation on agents where the job would end before their maintenance.
    fn reserve(&self, job: &Job, demand: &Demand<'_>, nodes: &[Node]) -> Option<Reservation> {
        let (maintenance, now_ms) = (&self.view.maintenance, self.now.wall.0);
        let mut closed = maintenance.closed(&job.spec, now_ms);
        for _ in 0..RESERVATIONS_TRIED {
            let found = if closed.is_empty() {
                Reservation::find(demand, nodes, &self.known, self.end_times())
            } else {
                let nodes: Vec<Node> = nodes.iter().filter(|node| !closed.contains(&node.agent)).cloned().collect();
                let mut known = self.known.clone();
                known.retain(|agent, _| !closed.contains(agent));
                Reservation::find(demand, &nodes, &known, self.end_times())
            }?;
            // By the time that the reservation starts, it may be too late for more agents.
            let start_ms = if found.at_ms == NEVER { now_ms } else { found.at_ms.max(now_ms) };
            let too_late = maintenance.closed(&job.spec, start_ms);
            if !too_late.iter().any(|agent| found.needs(agent)) {
                return Some(found);
            }
            closed.extend(too_late);
        }
        None
    }

    /// Tells the master what is done with all offers of a round.
    fn use_offers(&mut self, round: Round) {
        let Round { nodes, gangs, reservation, is_gang_blocked, .. } = round;
        let needs = |agent: &AgentId| reservation.as_ref().is_some_and(|one| one.needs(agent));
        let refusal = |agent: &AgentId| if needs(agent) { REFUSE_NEEDED } else { REFUSE };
        let accept = |node: Node| {
            // Jobs that only had to stand back because of this round's messages take the rest in the next round.
            let wants_rest = is_gang_blocked || !node.is_open();
            let filters = Filters { refuse: if wants_rest { Duration::ZERO } else { refusal(&node.agent) } };
            let launches = vec![Launch { executor: None, tasks: node.launched, group: false }];
            Acceptance { offers: node.offers, launches, filters }
        };
        let mut nodes: Vec<Option<Node>> = nodes.into_iter().map(Some).collect();
        for Gang(indices) in gangs {
            let acceptances = indices.into_iter().filter_map(|index| nodes[index].take()).map(accept).collect();
            self.outbox.push(Body::Accept { acceptances, all_or_nothing: true });
        }
        for node in nodes.into_iter().flatten() {
            if !node.launched.is_empty() {
                self.outbox.push(Body::Accept { acceptances: vec![accept(node)], all_or_nothing: false });
            } else if needs(&node.agent) && (self.holds_from..node.since + HOLD).contains(&self.now.monotonic) {
                self.nodes.keep(node);
                continue;
            } else {
                let refuse = refusal(&node.agent);
                self.outbox.push(Body::Decline(node.offers, refuse));
            }
            self.refused = true;
        }
    }
}

impl Round {
    fn new(mut nodes: Vec<Node>, maintenance: Maintenance, now_ms: u64) -> Self {
        nodes.sort_by_cached_key(|node| (node.packing.left().scalar(&ResourceName::Cpus), node.agent.clone()));
        let free = nodes.iter().map(|node| node.packing.left().quantities()).collect();
        Self {
            nodes,
            free,
            maintenance,
            now_ms,
            gangs: Vec::new(),
            reservation: None,
            reserved_for: None,
            chain_heads: Vec::new(),
            blocked: BTreeSet::new(),
            turns: 0,
            tried: 0,
            searches: Vec::new(),
            is_gang_blocked: false,
        }
    }

    /// Whether it is not worth going on: nobody has a processor or memory to give, or it took long enough.
    fn is_over(&self) -> bool {
        if self.blocked.len() >= BLOCKED_MAX || self.turns >= TURNS_MAX {
            return true;
        }
        let has = |free: &Quantities, name| free.get(&name) > Scalar::ZERO;
        !self.free.iter().any(|free| has(free, ResourceName::Cpus) || has(free, ResourceName::Mem))
    }

    /// Where the tasks of an element have their place, and how many of them at each; none: not all have one.
    fn find(&mut self, demand: &Demand<'_>, job: &Job, ends_ms: u64) -> Option<Vec<(usize, u32)>> {
        if demand.tasks == 1 && !demand.exclusive {
            return self.find_one(demand, job, ends_ms).map(|index| vec![(index, 1)]);
        }
        // All or nothing is said of whole offers, so those that others use already will not do.
        let is_free = |index: usize| self.nodes[index].launched.is_empty();
        let fit = |index| if is_free(index) { self.fit(index, demand, job, ends_ms) } else { 0 };
        let fits: Vec<_> = (0..self.nodes.len()).map(|index| (index, fit(index))).collect();
        let found = demand.place(&fits, self.nodes.iter().map(|node| &*node.info));
        self.is_gang_blocked |= found.is_none() && !(0..self.nodes.len()).all(is_free);
        found
    }

    /// Where a single task has its place. What had no room for one like it has none later in the round.
    fn find_one(&mut self, demand: &Demand<'_>, job: &Job, ends_ms: u64) -> Option<usize> {
        let known = self.searches.iter().position(|(shape, _)| *shape == job.shape);
        let from = known.map_or(0, |known| self.searches.swap_remove(known).1);
        let has_room = |index: &usize| self.nodes[*index].is_open() && self.fit(*index, demand, job, ends_ms) > 0;
        let found = (from..self.nodes.len()).find(has_room);
        self.searches.truncate(SEARCHES_MAX);
        self.searches.insert(0, (Arc::clone(&job.shape), found.unwrap_or(self.nodes.len())));
        found
    }

    /// How many tasks fit at a node without being in the way of the job for which something is kept there.
    fn fit(&self, index: usize, demand: &Demand<'_>, job: &Job, ends_ms: u64) -> u32 {
        let node = &self.nodes[index];
        let lacks_port = demand.needs_port && node.packing.left().ports().is_empty();
        if lacks_port || !self.maintenance.admits(&node.agent, &job.spec, self.now_ms) {
            return 0;
        }
        let room = |free| demand.fits(&NodeResources { info: &node.info, free, is_whole: node.is_whole });
        let spare = self.reservation.as_ref().and_then(|kept| kept.spare(&node.agent, ends_ms));
        let fits = room(&self.free[index]);
        spare.map_or(fits, |spare| fits.min(room(spare)))
    }
}
