//! Finds the agents that could run a demand's tasks, and rates how costly one more task would be on each agent.

use super::{
    Planner,
    earmark::{Earmark, EarmarkId, Priority, State, need_of},
    fair_shares::FairShares,
    guarantees::unlent_on,
    moves::Comparison,
    pass::Pass,
    placement::{Choice, EARMARKS_MAX, Search, need_on, per_agent, tasks_in, wastes_gpus},
    sources::{Holdings, Loss, Sources},
};
use crate::{agents::Agent, state::cluster::Cluster};
use proto_types::{AgentId, resources::Quantities};
use std::collections::BTreeSet;

/// The resources that an agent's tasks use, grouped by how those resources can become free.
#[derive(Debug, Default)]
pub(super) struct Occupancy {
    /// The resources of service instances. Waiting for an instance to end does not help, because its replacement gets
    /// its resources.
    services: Quantities,
    /// The resources of tasks that have no time limit and have run longer than [`crate::Config::keep_room_for`]. Such
    /// tasks may never end.
    pub(super) old: Quantities,
    /// The resources of tasks whose framework ends tasks on request (a pool) and is above its fair share.
    releasable: Quantities,
    /// The resources of tasks whose framework is a pool within its fair share. The master does not ask the pool to end
    /// these tasks, so they may run for as long as the pool does.
    workers: Quantities,
    /// The resources of executors and tasks in reclaimable roles, except the tasks in `releasable` and `stopping`.
    reclaimable: Quantities,
    /// The part of `reclaimable` that services use.
    reclaimable_services: Quantities,
    /// The resources of tasks that have been told to stop. The planner treats these resources as free, so it does not
    /// stop further tasks for the same need.
    stopping: Quantities,
    /// The resources that each framework uses in each role, except the tasks in `services`, `stopping` and
    /// `releasable`.
    by_framework: Holdings,
}

pub(super) struct Candidate {
    pub(super) choice: Choice,
    /// How many of the demand's tasks could ever fit on the agent.
    pub(super) most: u32,
    /// How many tasks fit if the tasks in `Occupancy::old` never end. If the search moves earmarks, this is instead how
    /// many tasks fit soon enough to justify the move.
    in_time: u32,
    /// How many tasks fit if the tasks in `Occupancy::workers` keep running.
    beside_workers: u32,
    /// How many tasks fit without using the resources that this agent keeps free for other roles' guarantees.
    beside_guarantees: u32,
    /// The resources that a new earmark must leave to the earmarks ahead of it, and to other roles' unused guarantees.
    claimed: Quantities,
    unused: Quantities,
    stopping: Quantities,
    /// The resources of the tasks that the master could kill, or could ask their schedulers to end.
    victims: Quantities,
    is_avoided: bool,
    wastes_gpus: bool,
    pub(super) sources: Sources,
}

/// The cost of one more task on an agent. Lower is better, and earlier fields weigh more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cost {
    pub(super) moves_guarantees: bool,
    is_avoided: bool,
    waits_for_workers: bool,
    waits_for_ends: bool,
    needs_victims: bool,
    wastes_gpus: bool,
    /// Whether this would be the first task for which running tasks (victims) must stop on this agent. One victim can
    /// free enough for several new tasks, so the search prefers an agent that needs victims anyway.
    is_first_with_victims: bool,
    loss: Loss,
    /// How much the agent lacks of the scarcest resource. The value 1000 means as much as one task needs.
    lack: u64,
}

impl Candidate {
    /// Returns the cost of one more task on this agent, or `None` if no further task fits.
    pub(super) fn next_cost(&self, shares: &FairShares, search: &Search<'_>) -> Option<Cost> {
        let need = &self.choice.need;
        let tasks = self.choice.tasks + 1;
        if tasks > self.most.min(self.in_time) {
            return None;
        }
        let lack = self.claimed.plus(&need.times(tasks)).minus(&self.unused);
        let lack_after_stops = lack.minus(&self.stopping);
        let needs_victims = thousandths(&lack_after_stops, need) > 0;
        let lack_after_victims = lack_after_stops.minus(&self.victims);
        let waits_for_ends = thousandths(&lack_after_victims, need) > 0;
        let has_victims = !self.claimed.plus(&need.times(tasks - 1)).fits_in(&self.unused);
        let loss =
            if waits_for_ends { self.sources.loss(shares, search, &lack_after_victims) } else { Loss::default() };
        Some(Cost {
            moves_guarantees: tasks > self.beside_guarantees,
            is_avoided: self.is_avoided,
            waits_for_workers: waits_for_ends && tasks > self.beside_workers,
            waits_for_ends,
            needs_victims,
            is_first_with_victims: needs_victims && !waits_for_ends && !has_victims,
            wastes_gpus: self.wastes_gpus,
            loss,
            lack: thousandths(&lack, need),
        })
    }

    pub(super) fn add_task(&mut self, cost: &Cost) {
        self.choice.tasks += 1;
        self.choice.is_free = cost.lack == 0;
        self.choice.moves_guarantees = cost.moves_guarantees;
    }
}

/// Divides `lack` by `need` for each resource, and returns the largest result in thousandths.
pub(super) fn thousandths(lack: &Quantities, need: &Quantities) -> u64 {
    let parts = need.iter().map(|(name, amount)| lack.get(name).milli().saturating_mul(1000).div_ceil(amount.milli()));
    parts.max().unwrap_or(0)
}

impl Planner {
    /// Finds up to `most` agents that could run the demand's tasks, starting with the agent at `pass.cursor`. A search
    /// that moves earmarks first looks at the agents on which those earmarks are now.
    pub(super) fn candidates(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        search: &Search<'_>,
        most: usize,
    ) -> Vec<Candidate> {
        let demand = &search.waiting.demand;
        let present: BTreeSet<_> = self.earmarks.in_group(search.moving()).map(|earmark| &earmark.agent).collect();
        // If the demand lists many agents, one search sees only some of them. So each search begins at a
        // different position.
        let first = if demand.agents.len() > most { pass.cursor % demand.agents.len() } else { 0 };
        let listed = demand.agents.iter().skip(first).chain(demand.agents.iter().take(first));
        let listed = listed.filter_map(|id| Some((id, cluster.agents.get(id)?)));
        let unlisted = cluster.agents.starting_at(pass.cursor).take_while(|_| demand.agents.is_empty());
        let others = listed.chain(unlisted).filter(|(id, _)| !present.contains(id));
        let mut candidates = Vec::new();
        for (id, agent) in present.iter().filter_map(|id| Some((*id, cluster.agents.get(id)?))).chain(others) {
            pass.cursor = pass.cursor.wrapping_add(1);
            pass.steps += 1 + demand.constraints.len() / 16;
            let is_open =
                cluster.may_use(agent, search.framework) && self.earmarks.count_on(id) < EARMARKS_MAX as usize;
            if is_open && demand.admits(id, &agent.info) {
                candidates.extend(self.candidate(cluster, pass, id, agent, search));
            }
            if candidates.len() == most {
                break;
            }
        }
        candidates
    }

    /// Returns `None` if no further task of the demand could ever fit on the agent.
    fn candidate(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        id: &AgentId,
        agent: &Agent,
        search: &Search<'_>,
    ) -> Option<Candidate> {
        let Search { waiting, priority, .. } = *search;
        let role = &waiting.role;
        let need = need_on(&waiting.demand, id, agent);
        let total = agent.keepable(&agent.total, role).quantities();
        if need.is_empty() || !need.fits_in(&total) {
            return None;
        }
        self.sum_up_tasks(cluster, pass, id, agent, search);
        let tasks = &pass.occupancy[id];
        let mut lasting = tasks.services.clone();
        let mut victims = tasks.releasable.clone();
        if priority == Priority::Guarantee {
            lasting = lasting.minus(&tasks.reclaimable_services);
            victims.join(&tasks.reclaimable);
        }
        let capacity = total.minus(&lasting);
        let others = self.other_earmarks(pass, id, search, &need);
        let most = tasks_in(&need, &capacity).min(per_agent(&waiting.demand)).saturating_sub(others.own);
        if most == 0 {
            return None;
        }
        let yields = priority > Priority::Guarantee && cluster.roles.reclaimable(role).is_none();
        let guarantees = if yields { agent.guaranteed_to_others(role) } else { Quantities::default() };
        let claimed = need_of(others.earlier.iter().copied()).plus(&guarantees);
        let unused = agent.keepable(&agent.unused, role).quantities().minus(&unlent_on(cluster, agent, role));
        let is_avoided = waiting.avoided.contains(id);
        let in_time = match search.comparison {
            Some(_) if is_avoided && !self.earmarks.ids_on(id).any(|own| search.moves(own)) => 0,
            Some(comparison) => {
                let room = unused.plus(&self.freed_in_time(cluster, pass, agent, search, comparison));
                let late =
                    others.earlier.iter().filter(|earmark| !comparison.accepts(self.time_claimed(cluster, earmark)));
                tasks_in(&need, &room.minus(&need_of(late.copied())).minus(&guarantees))
            }
            None if priority == Priority::Guarantee => most,
            None => tasks_in(&need, &capacity.minus(&tasks.old)).saturating_sub(others.own),
        };
        Some(Candidate {
            sources: Sources::new(&pass.shares, search, &need, &tasks.by_framework, &others.earlier),
            most,
            in_time,
            beside_workers: tasks_in(&need, &capacity.minus(&tasks.workers).minus(&claimed)),
            beside_guarantees: tasks_in(&need, &capacity.minus(&guarantees)).saturating_sub(others.own),
            claimed,
            unused,
            stopping: tasks.stopping.clone(),
            victims,
            is_avoided,
            wastes_gpus: wastes_gpus(&waiting.demand.resources, agent),
            choice: Choice {
                agent: id.clone(),
                need,
                tasks: 0,
                is_free: false,
                moves_guarantees: false,
                displaced: others.displaced,
            },
        })
    }

    /// Computes the agent's `Occupancy` unless the pass already has it. Also adds the search's work on this agent to
    /// `pass.steps`.
    fn sum_up_tasks(&self, cluster: Cluster<'_>, pass: &mut Pass, id: &AgentId, agent: &Agent, search: &Search<'_>) {
        if !pass.occupancy.contains_key(id) {
            pass.steps += agent.tasks.len();
            pass.occupancy.insert(id.clone(), self.occupancy(cluster, pass, agent));
        } else if search.comparison.is_some() {
            pass.steps += agent.tasks.len();
        } else {
            pass.steps += pass.occupancy[id].by_framework.count();
        }
    }

    /// Sums the resources of the agent's tasks that end soon enough to justify moving an earmark to this agent.
    fn freed_in_time(
        &self,
        cluster: Cluster<'_>,
        pass: &Pass,
        agent: &Agent,
        search: &Search<'_>,
        comparison: &Comparison<'_>,
    ) -> Quantities {
        let mut freed = Quantities::default();
        for (key, task) in cluster.charged_tasks(agent) {
            if comparison.accepts(self.time_left(cluster, &pass.shares, key, task, search.priority)) {
                freed.join(&agent.keepable(&task.resources(), &search.waiting.role).quantities());
            }
        }
        freed
    }

    fn other_earmarks(
        &self,
        pass: &Pass,
        agent: &AgentId,
        search: &Search<'_>,
        need: &Quantities,
    ) -> OtherEarmarks<'_> {
        let mut others = OtherEarmarks::default();
        for (id, earmark) in self.earmarks.on(agent).filter(|(id, _)| !search.moves(*id)) {
            others.own += u32::from(search.waiting.earmarks.contains(&id));
            if self.gives_way(pass, id, earmark, search, need) {
                others.displaced.push(id);
            } else if id.priority <= search.priority {
                others.earlier.push(earmark);
            }
        }
        others
    }

    /// Whether the searching demand may remove `earmark` and take its resources. The earmark must belong to a pool (a
    /// framework that ends tasks on request), and the demand's framework must end up with no larger share than the
    /// pool. Without this rule, both frameworks could wait for the pool's running tasks while resources stay idle.
    fn gives_way(&self, pass: &Pass, id: EarmarkId, earmark: &Earmark, search: &Search<'_>, need: &Quantities) -> bool {
        id.priority == Priority::FairShare
            && search.priority == Priority::FairShare
            && earmark.state == State::Collecting
            && earmark.framework != *search.framework
            && self.releases_tasks(&earmark.framework)
            && pass.shares.stays_below(
                search.framework,
                search.waiting,
                &need.times(search.waiting.tasks_at_once()),
                earmark,
            )
    }

    fn occupancy(&self, cluster: Cluster<'_>, pass: &Pass, agent: &Agent) -> Occupancy {
        let mut occupancy = Occupancy::default();
        for (key, task) in cluster.charged_tasks(agent) {
            let resources = task.resources();
            let is_reclaimable = cluster.roles.reclaimable(&task.role).is_some();
            let is_worker = self.releases_tasks(&key.framework);
            if agent.is_stopping(key, task) {
                occupancy.stopping.add(&resources);
            } else if task.keep_place().is_some() {
                occupancy.services.add(&resources);
                if is_reclaimable {
                    occupancy.reclaimable.add(&resources);
                    occupancy.reclaimable_services.add(&resources);
                }
            } else if is_worker && self.is_releasable(cluster, &pass.shares, key) {
                occupancy.releasable.add(&resources);
            } else {
                occupancy.by_framework.add_task(&key.framework, &task.role, &resources.quantities());
                if cluster.age_of(task) >= cluster.config.keep_room_for && self.latest_end(cluster, key, task).is_none()
                {
                    occupancy.old.add(&resources);
                }
                if is_worker {
                    occupancy.workers.add(&resources);
                }
                if is_reclaimable {
                    occupancy.reclaimable.add(&resources);
                }
            }
        }
        for executor in agent.executors.values() {
            if cluster.roles.reclaimable(&executor.role).is_some() {
                occupancy.reclaimable.add(&executor.info.resources);
            }
        }
        occupancy
    }
}

/// The earmarks on an agent, except those that the current search is trying to move.
#[derive(Default)]
struct OtherEarmarks<'a> {
    /// How many of the earmarks belong to the searching demand.
    own: u32,
    /// The earmarks that would get free resources before a new earmark does.
    earlier: Vec<&'a Earmark>,
    /// The earmarks that a new earmark would displace.
    displaced: Vec<EarmarkId>,
}
