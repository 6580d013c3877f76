//! The demands of the first jobs in the queue. Equal jobs of a user form one demand.

use super::{DemandName, REFRESH, owner_of};
use crate::{
    Batch,
    scheduler::{counts::Counts, limits::Need, order::Next, round::Turn},
};
use batch_api::JobId;
use proto_types::{demand::Demand, time::Monotonic};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The most demands for waiting jobs.
const TURNS_MAX: usize = 64;
/// Among equal jobs, the elements of this many are counted. Each further job counts as one.
const COUNTED_MAX: usize = 32;
/// A tick describes no more jobs after it has looked at this many agents.
const STEPS_MAX: usize = 5000;
/// The demands behind a backfill reservation avoid this many of its agents.
const AVOIDED_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct Entry {
    /// It stays while equal jobs wait, so that the master goes on collecting their room.
    pub(super) id: String,
    /// The demand of one element.
    template: Option<Demand>,
    pub(super) expires: Monotonic,
}

impl Batch {
    pub(super) fn demands_of_queue(&mut self) -> Vec<Demand> {
        let turns = self.first_turns();
        self.name_entries(&turns);
        self.refresh_entries(&turns);
        let mut demands = Vec::new();
        let mut names = Vec::new();
        let mut counts = self.view.counts.clone();
        let claimed: Vec<JobId> = self.open_claims().map(|claim| claim.element.job).collect();
        let mut top_level = None;
        let mut reserved = BTreeSet::new();
        for turn in &turns {
            let Some(mut demand) = self.counted_demand(turn, &claimed, &mut counts) else { continue };
            let partition = turn.group.partition.as_deref().unwrap_or_default();
            let level = turn.group.level;
            // A job with a higher priority may take any room, also in an overlapping partition, so it has to see the parts.
            demand.offer_parts =
                *top_level.get_or_insert(level) > level || self.competition.wants_parts(turn.job, self.now.monotonic);
            if reserved.contains(partition) {
                demand.excluded_agents.extend(self.nodes.agents().take(AVOIDED_MAX).cloned());
            } else if self.view.reserved.get(partition).is_some_and(|(job, _)| *job == turn.job) {
                reserved.insert(partition);
            }
            names.push(DemandName { id: demand.id.clone(), job: turn.job, shape: Arc::clone(&turn.shape) });
            demands.push(demand);
        }
        self.view.demands = Arc::new(names);
        demands
    }

    /// The first job of each shape in each group, in the order of a round.
    fn first_turns(&self) -> Vec<Turn> {
        let mut turns = self.early_turns();
        let mut seen = BTreeSet::new();
        self.walk(|id, group, shape, job| {
            turns.push(Turn { id, group: Arc::clone(group), job, shape: Arc::clone(shape) });
            if turns.len() < TURNS_MAX { Next::Job } else { Next::Stop }
        });
        turns.retain(|turn| seen.insert((turn.id, Arc::clone(&turn.shape))));
        turns.sort_by_key(|turn| Reverse(turn.group.level));
        turns
    }

    /// Gives each turn an entry with a unique id, and drops all other entries.
    fn name_entries(&mut self, turns: &[Turn]) {
        let keys: BTreeMap<_, JobId> =
            turns.iter().map(|turn| ((turn.id, Arc::clone(&turn.shape)), turn.job)).collect();
        let entries = &mut self.demands.waiting;
        entries.retain(|key, _| keys.contains_key(key));
        for (key, job) in keys {
            if entries.contains_key(&key) {
                continue;
            }
            let mut id = format!("a job like {job}");
            let mut number = 1;
            while entries.values().any(|entry| entry.id == id) {
                number += 1;
                id = format!("a job like {job} ({number})");
            }
            entries.insert(key, Entry { id, template: None, expires: Monotonic::default() });
        }
    }

    /// Compares the most outdated entries with the agents.
    fn refresh_entries(&mut self, turns: &[Turn]) {
        let now = self.now.monotonic;
        let agents = self.demands.agents.len().max(self.known_agents.len());
        let expires =
            |turn: &Turn| self.demands.waiting.get(&(turn.id, Arc::clone(&turn.shape))).map(|entry| entry.expires);
        let mut due: Vec<&Turn> = turns.iter().filter(|turn| expires(turn) <= Some(now)).collect();
        due.sort_by_key(|turn| expires(turn));
        for turn in due.into_iter().take(STEPS_MAX.div_ceil(agents.max(1))) {
            let key = (turn.id, Arc::clone(&turn.shape));
            let before = self.demands.waiting.get(&key).and_then(|entry| entry.template.as_ref());
            let template = self
                .job(turn.job)
                .and_then(|job| self.demand_for(&job.next_spec(), turn.group.partition.as_deref(), before));
            if let Some(entry) = self.demands.waiting.get_mut(&key) {
                entry.template = template;
                entry.expires = now + REFRESH;
            }
        }
    }

    /// The demand for the equal elements that the limits let start, except the `claimed` ones, which preempt others.
    fn counted_demand(&self, turn: &Turn, claimed: &[JobId], counts: &mut Counts) -> Option<Demand> {
        let entry = self.demands.waiting.get(&(turn.id, Arc::clone(&turn.shape)))?;
        let mut demand = entry.template.clone()?;
        let jobs = self.queue.alike(turn.id, &turn.shape).take(COUNTED_MAX).filter_map(|job| self.job(job));
        let ready = jobs.map(|job| job.ready.len().min(job.free_array_slots() as usize)).sum::<usize>()
            + self.queue.count_alike(turn.id, &turn.shape).saturating_sub(COUNTED_MAX);
        let is_alike =
            |job: &&JobId| self.queue.groups_of(**job).any(|(id, _, shape)| id == turn.id && *shape == turn.shape);
        let preempting = claimed.iter().filter(is_alike).count();
        let wanted = if demand.all_at_once { ready.min(preempting + 1) } else { ready };
        let elements = charge(counts, turn, wanted).saturating_sub(preempting);
        demand.id.clone_from(&entry.id);
        demand.owner = self.job(turn.job).and_then(|job| owner_of(job));
        demand.count = demand.count.saturating_mul(u32::try_from(elements).unwrap_or(u32::MAX));
        (elements > 0).then_some(demand)
    }
}

/// Counts as many of the wanted elements as the limits allow, and returns their number.
fn charge(counts: &mut Counts, turn: &Turn, wanted: usize) -> usize {
    let needs = |elements: usize| -> Vec<Need> {
        let times = |need: &Need| Need { amount: need.amount.saturating_mul(elements as u64), ..need.clone() };
        turn.group.needs.iter().map(times).collect()
    };
    let mut allowed = 0;
    let mut too_many = wanted + 1;
    while allowed + 1 < too_many {
        let half = usize::midpoint(allowed, too_many);
        match counts.shortage(turn.job, turn.group.level, &needs(half)) {
            None => allowed = half,
            Some(_) => too_many = half,
        }
    }
    counts.add(&needs(allowed));
    allowed
}
