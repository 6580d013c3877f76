//! Chooses the agents for a demand's earmarks: those that lack least.

use super::{
    Obstacle, PendingDemand,
    earmarks::{Earmark, EarmarkId, Priority, State, need_of},
    moves::Comparison,
    pass::Pass,
};
use crate::{Master, agents::Agent};
use proto_types::{
    AgentId, FrameworkId, ResourceName, Scalar,
    demand::{Demand, KeptFor},
    resources::Quantities,
};
use std::{
    cmp::Reverse,
    collections::{BTreeSet, BinaryHeap},
};

/// The most earmarks of a demand that is no gang, and on one agent. Every change of an agent walks its earmarks.
pub(super) const EARMARKS_MAX: u32 = 256;
/// A search compares this many agents beyond one for each task, so that its cost does not grow with the cluster.
const CANDIDATES_MIN: usize = 48;

pub(super) struct Search<'a> {
    pub(super) framework: &'a FrameworkId,
    pub(super) waiting: &'a PendingDemand,
    pub(super) priority: Priority,
    /// Set if earmarks are to move. Only tasks that end soon enough count then.
    pub(super) comparison: Option<&'a Comparison<'a>>,
}

impl Search<'_> {
    fn moving(&self) -> &[EarmarkId] {
        self.comparison.map_or(&[], |comparison| comparison.group)
    }
}

/// Tasks of a demand on one agent.
#[derive(Debug)]
pub(super) struct Choice {
    pub(super) agent: AgentId,
    /// For each task.
    pub(super) need: Quantities,
    pub(super) tasks: u32,
    /// Whether no task has to end for them.
    pub(super) is_free: bool,
    pub(super) moves_guarantees: bool,
    /// The earmarks of pools that give way to them.
    pub(super) displaced: Vec<EarmarkId>,
}

/// An agent's tasks, by whether waiting for them helps.
#[derive(Debug, Default)]
pub(super) struct Occupancy {
    /// Tasks that keep their places.
    services: Quantities,
    /// Other tasks that may never end, as far as their age tells.
    pub(super) old: Quantities,
    /// Tasks whose frameworks are above their share and release them on request.
    releasable: Quantities,
    /// The same within their share. Nobody asks for them, and they may run for as long as their pool.
    workers: Quantities,
    /// The other tasks of reclaimable roles, and the services among them.
    reclaimable: Quantities,
    reclaimable_services: Quantities,
    /// Tasks that have been told to stop. Their room is as good as free, so no others are stopped in their stead.
    stopping: Quantities,
}

struct Candidate {
    choice: Choice,
    /// How many tasks could ever fit, and how many soon enough, and how many beside the workers of pools or the unused guarantees.
    most: u32,
    in_time: u32,
    beside_workers: u32,
    beside_guarantees: u32,
    /// What earlier earmarks need.
    claimed: Quantities,
    unused: Quantities,
    stopping: Quantities,
    victims: Quantities,
    is_avoided: bool,
    wastes_gpus: bool,
}

/// The cost of one more task on an agent. Lower is better, and earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    moves_guarantees: bool,
    is_avoided: bool,
    waits_for_workers: bool,
    waits_for_ends: bool,
    needs_victims: bool,
    wastes_gpus: bool,
    /// One victim can make room for several tasks, so an agent that has victims goes first.
    is_first_with_victims: bool,
    /// In thousandths of the task's scarcest resource.
    lack: u64,
}

impl Candidate {
    fn next_cost(&self) -> Option<Cost> {
        let (need, tasks) = (&self.choice.need, self.choice.tasks + 1);
        let lack = self.claimed.plus(&need.times(tasks)).minus(&self.unused);
        let part = |lack: &Quantities| {
            need.iter()
                .map(|(name, amount)| lack.get(name).milli().saturating_mul(1000).div_ceil(amount.milli()))
                .max()
                .unwrap_or(0)
        };
        let later = lack.minus(&self.stopping);
        let (needs_victims, waits_for_ends) = (part(&later) > 0, part(&later.minus(&self.victims)) > 0);
        let has_victims = !self.claimed.plus(&need.times(tasks - 1)).fits_in(&self.unused);
        (tasks <= self.most.min(self.in_time)).then(|| Cost {
            moves_guarantees: tasks > self.beside_guarantees,
            is_avoided: self.is_avoided,
            waits_for_workers: waits_for_ends && tasks > self.beside_workers,
            waits_for_ends,
            needs_victims,
            is_first_with_victims: needs_victims && !waits_for_ends && !has_victims,
            wastes_gpus: self.wastes_gpus,
            lack: part(&lack),
        })
    }
}

impl Master {
    /// Agents for up to so many tasks. A gang gets all or nothing.
    pub(super) fn choose_agents(
        &self,
        pass: &mut Pass,
        search: &Search<'_>,
        tasks: u32,
    ) -> Result<Vec<Choice>, Obstacle> {
        let waiting = search.waiting;
        let mut candidates = self.candidates(pass, search, tasks as usize + CANDIDATES_MIN);
        let costs = candidates.iter().enumerate().filter_map(|(index, one)| Some(Reverse((one.next_cost()?, index))));
        let mut costs: BinaryHeap<_> = costs.collect();
        let mut missing = tasks;
        while missing > 0
            && let Some(Reverse((cost, index))) = costs.pop()
        {
            let choice = &mut candidates[index].choice;
            (choice.tasks, choice.is_free, choice.moves_guarantees) =
                (choice.tasks + 1, cost.lack == 0, cost.moves_guarantees);
            costs.extend(candidates[index].next_cost().map(|cost| Reverse((cost, index))));
            (missing, pass.steps) = (missing - 1, pass.steps + 1);
            // Without this, each further task of a long queue would at last break up the guarantees.
            if !waiting.demand.all_at_once && costs.peek().is_some_and(|Reverse((next, _))| next.moves_guarantees) {
                break;
            }
        }
        let least = if waiting.demand.all_at_once { tasks } else { 1 };
        if tasks - missing < least {
            let could_fit = candidates.iter().map(|one| u64::from(one.most)).sum::<u64>() >= u64::from(least);
            return Err(if could_fit { Obstacle::LongTasks } else { Obstacle::NoAgents });
        }
        let is_wanted = |choice: &Choice| choice.tasks > 0 && (!choice.moves_guarantees || waiting.earmarks.is_empty());
        Ok(candidates.into_iter().map(|candidate| candidate.choice).filter(is_wanted).collect())
    }

    fn candidates(&self, pass: &mut Pass, search: &Search<'_>, most: usize) -> Vec<Candidate> {
        let demand = &search.waiting.demand;
        let present: BTreeSet<_> = search.moving().iter().map(|id| &self.demands.earmarks[id].agent).collect();
        // A search only sees a part of a long list, so the next one begins elsewhere.
        let first = if demand.agents.len() > most { pass.cursor % demand.agents.len() } else { 0 };
        let listed = demand.agents.iter().skip(first).chain(demand.agents.iter().take(first));
        let listed = listed.filter_map(|id| Some((id, self.agents.get(id)?)));
        let all = self.agents.starting_at(pass.cursor).take_while(|_| demand.agents.is_empty());
        let candidate = |(id, agent): (&AgentId, &Agent)| {
            (pass.cursor, pass.steps) = (pass.cursor.wrapping_add(1), pass.steps + 1 + demand.constraints.len() / 16);
            let is_open = self.may_use(agent, search.framework) && agent.earmarks.len() < EARMARKS_MAX as usize;
            (is_open && demand.admits(id, &agent.info)).then(|| self.candidate(pass, (id, agent), search))?
        };
        let others = listed.chain(all).filter(|(id, _)| !present.contains(id));
        let present = present.iter().filter_map(|id| Some((*id, self.agents.get(id)?)));
        present.chain(others).filter_map(candidate).take(most).collect()
    }

    fn candidate(&self, pass: &mut Pass, (id, agent): (&AgentId, &Agent), search: &Search<'_>) -> Option<Candidate> {
        let Search { waiting, priority, .. } = *search;
        let PendingDemand { demand, role, .. } = waiting;
        let (need, total) = (need_on(demand, id, agent), agent.keepable(&agent.total, role).quantities());
        if need.is_empty() || !need.fits_in(&total) {
            return None;
        }
        if !pass.occupancy.contains_key(id) {
            pass.steps += agent.tasks.len();
            pass.occupancy.insert(id.clone(), self.occupancy(pass, agent));
        } else if search.comparison.is_some() {
            pass.steps += agent.tasks.len();
        }
        let tasks = &pass.occupancy[id];
        let (capacity, victims) = match priority {
            Priority::Guarantee => (
                total.minus(&tasks.services.minus(&tasks.reclaimable_services)),
                tasks.releasable.plus(&tasks.reclaimable),
            ),
            _ => (total.minus(&tasks.services), tasks.releasable.clone()),
        };
        let yields =
            priority > Priority::Guarantee && !agent.guarantees.is_empty() && self.roles.reclaimable(role).is_none();
        let guarantees = if yields { agent.guaranteed_to_others(role) } else { Quantities::default() };
        let staying = || self.earmarks_on(id).filter(|(id, _)| search.moving().binary_search(id).is_err());
        let own = staying().filter(|(id, _)| waiting.earmarks.contains(id)).count() as u32;
        let most = tasks_in(&need, &capacity).min(per_agent(demand)).saturating_sub(own);
        let displaced: Vec<_> =
            staying().filter(|one| self.gives_way(pass, *one, search, &need)).map(|(id, _)| id).collect();
        let earlier =
            || staying().filter(|(id, _)| id.priority <= priority && !displaced.contains(id)).map(|(_, one)| one);
        let claimed = need_of(earlier()).plus(&guarantees);
        let unused = agent.keepable(&agent.unused, role).quantities().minus(&self.unlent_on(agent, role));
        let in_time = match search.comparison {
            Some(_)
                if waiting.avoided.contains(id)
                    && !agent.earmarks.iter().any(|own| search.moving().binary_search(own).is_ok()) =>
            {
                0
            }
            Some(comparison) => {
                let soon =
                    self.charged_tasks(agent).filter(|one| comparison.accepts(self.time_left(pass, *one, priority)));
                let room = soon.fold(unused.clone(), |sum, (_, one)| {
                    sum.plus(&agent.keepable(&one.resources(), role).quantities())
                });
                let lasting = need_of(earlier().filter(|one| !comparison.accepts(self.time_claimed(one))));
                tasks_in(&need, &room.minus(&lasting).minus(&guarantees))
            }
            None if priority == Priority::Guarantee => most,
            None => tasks_in(&need, &capacity.minus(&tasks.old)).saturating_sub(own),
        };
        (most > 0).then(|| Candidate {
            most,
            in_time,
            beside_workers: tasks_in(&need, &capacity.minus(&tasks.workers).minus(&claimed)),
            beside_guarantees: tasks_in(&need, &capacity.minus(&guarantees)).saturating_sub(own),
            claimed,
            unused,
            stopping: tasks.stopping.clone(),
            victims,
            is_avoided: waiting.avoided.contains(id),
            wastes_gpus: wastes_gpus(&demand.resources, agent),
            choice: Choice { agent: id.clone(), need, tasks: 0, is_free: false, moves_guarantees: false, displaced },
        })
    }

    /// Whether the room that a pool collects for a further worker goes to a demand that has less than the pool. Nobody
    /// asks the pool for workers while it is within its share, so both would wait beside idle room.
    fn gives_way(
        &self,
        pass: &Pass,
        (id, earmark): (EarmarkId, &Earmark),
        search: &Search<'_>,
        need: &Quantities,
    ) -> bool {
        let tasks = if search.waiting.demand.all_at_once { search.waiting.demand.count } else { 1 };
        (id.priority, search.priority) == (Priority::FairShare, Priority::FairShare)
            && earmark.state == State::Collecting
            && earmark.framework != *search.framework
            && self.demands.releases_tasks(&earmark.framework)
            && pass.shares.stays_below(search.framework, search.waiting, &need.times(tasks), earmark)
    }

    fn occupancy(&self, pass: &Pass, agent: &Agent) -> Occupancy {
        let mut all = Occupancy::default();
        for (key, task) in self.charged_tasks(agent) {
            if agent.is_stopping(key, task) {
                all.stopping.add(&task.resources());
                continue;
            }
            let (is_service, is_reclaimable) =
                (task.keep_place().is_some(), self.roles.reclaimable(&task.role).is_some());
            let is_worker = self.demands.releases_tasks(&key.framework);
            let is_releasable = is_worker && self.is_releasable(&pass.shares, key);
            let is_old = self.age_of(task) >= self.config.keep_room_for && self.latest_end(key, task).is_none();
            let sums = [
                (is_service, &mut all.services),
                (is_old && !is_releasable && !is_service, &mut all.old),
                (is_worker && !is_releasable && !is_service, &mut all.workers),
                (is_releasable && !is_service, &mut all.releasable),
                (is_reclaimable && (is_service || !is_releasable), &mut all.reclaimable),
                (is_reclaimable && is_service, &mut all.reclaimable_services),
            ];
            sums.into_iter().filter(|(counts, _)| *counts).for_each(|(_, sum)| sum.add(&task.resources()));
        }
        for executor in agent.executors.values().filter(|one| self.roles.reclaimable(&one.role).is_some()) {
            all.reclaimable.add(&executor.info.resources);
        }
        all
    }

    pub(super) fn earmark(&mut self, framework: &FrameworkId, id: &str, priority: Priority, choices: Vec<Choice>) {
        let Some(waiting) = self.demands.get(framework, id) else { return };
        let (role, is_gang) = (waiting.role.clone(), waiting.demand.all_at_once);
        for Choice { agent, need, tasks, moves_guarantees, displaced, .. } in choices {
            self.remove_earmarks(displaced);
            let (earmarks, need) = if is_gang { (1, need.times(tasks)) } else { (tasks, need) };
            for _ in 0..earmarks {
                let purpose = KeptFor::Demand(id.to_owned());
                let earmark = Earmark::new(framework, &role, agent.clone(), purpose, need.clone(), self.now.monotonic);
                self.add_earmark(priority, Earmark { moves_guarantees, ..earmark });
            }
        }
    }
}

/// What one task of the demand needs on this agent.
pub(crate) fn need_on(demand: &Demand, id: &AgentId, agent: &Agent) -> Quantities {
    let mut need = demand.resources_on(id).clone();
    if demand.whole_agents {
        let taken = &agent.services.on_every_agent;
        for name in [ResourceName::Cpus, ResourceName::Mem] {
            need.set(&name, need.get(&name).max(agent.total.scalar(&name).saturating_sub(taken.get(&name))));
        }
        // Reserved GPUs may never be offered to this role.
        let gpus = ResourceName::Gpus;
        need.set(&gpus, need.get(&gpus).max(agent.total.unreserved().scalar(&gpus).saturating_sub(taken.get(&gpus))));
    }
    need
}

/// How many tasks of this size fit into the room.
pub(crate) fn tasks_in(need: &Quantities, room: &Quantities) -> u32 {
    let fits = need.iter().map(|(name, amount)| room.get(name).milli() / amount.milli()).min();
    u32::try_from(fits.unwrap_or(0)).unwrap_or(u32::MAX)
}

pub(crate) fn per_agent(demand: &Demand) -> u32 {
    demand.per_agent.unwrap_or(u32::MAX).min(if demand.all_at_once { u32::MAX } else { EARMARKS_MAX })
}

pub(super) fn wastes_gpus(need: &Quantities, agent: &Agent) -> bool {
    need.get(&ResourceName::Gpus) == Scalar::ZERO && agent.total.scalar(&ResourceName::Gpus) > Scalar::ZERO
}
