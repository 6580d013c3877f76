//! Plans which instances move where, so that they are spread evenly.
//!
//! Each move takes an instance from its app's worst [`Place`] to a strictly better one, so rebalancing comes to an end.

use crate::{
    app::PathId,
    constraints::{AgentView, Penalty, Placed, Rules},
    instances::Instance,
    launch::Simulation,
    run_spec::RunSpec,
    scheduler::{DryRun, ids::Ids},
};
use durable_core::dry_run::{FreeResources, Scenario};
use framework_core::placement::Strategy;
use proto_types::{AgentId, ResourceName, Role, TaskId};
use std::collections::{BTreeMap, BTreeSet};

/// The most moves that are planned in advance.
pub const MOVES_MAX: usize = 200;

/// The most agents that are tried for one move, among those with enough CPUs and memory.
const TRIES_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    pub id: PathId,
    pub instance: TaskId,
    /// An agent with its hostname.
    pub from: (AgentId, String),
    pub to: (AgentId, String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Moves {
    pub moves: Vec<Move>,
    /// The apps and pods that are never moved, each with the reason.
    pub skipped: Vec<(PathId, &'static str)>,
}

/// How bad an agent is for one more instance of an app. Less is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    penalty: Penalty,
    /// Whether the agent has GPUs that the app does not use.
    wastes_gpus: bool,
    /// The app's other instances there.
    own: u32,
    /// The instances of all apps there, with this one, relative to the agent's CPUs.
    crowding: u64,
}

struct Planner<'a> {
    simulation: Simulation<'a>,
    ids: Ids,
    /// The instances of all apps on each agent.
    totals: BTreeMap<AgentId, u32>,
}

impl DryRun<'_> {
    /// The roles whose headroom matters for [`Self::rebalance`].
    #[must_use]
    pub fn all_roles(&self) -> BTreeSet<Role> {
        self.view.specs().map(|spec| self.config.launch.role_of(&spec)).collect()
    }

    /// The moves that spread the apps and pods at or below a path, at most `limit` of them.
    #[must_use]
    pub fn rebalance(&self, path: &PathId, scenario: Scenario, limit: usize) -> Moves {
        self.plan_moves(path, scenario, limit, |_| true)
    }

    pub(super) fn plan_moves(
        &self,
        path: &PathId,
        scenario: Scenario,
        limit: usize,
        is_chosen: impl Fn(&RunSpec) -> bool,
    ) -> Moves {
        let root = &self.view.root;
        let mut plan = Moves::default();
        let apps = root.apps_below(path).cloned().map(RunSpec::App);
        let all = apps.chain(root.pods_below(path).cloned().map(RunSpec::Pod)).chain(RunSpec::find(root, path));
        let mut specs: Vec<RunSpec> = all.filter(|spec| spec.instances() > 0 && is_chosen(spec)).collect();
        specs.retain(|spec| why_fixed(spec).map(|why| plan.skipped.push((spec.id().clone(), why))).is_none());
        let mut totals: BTreeMap<AgentId, u32> = BTreeMap::new();
        for instance in self.view.instances.values().flat_map(|all| all.values()).filter(|one| one.is_wanted()) {
            *totals.entry(instance.agent.clone()).or_default() += 1;
        }
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let mut planner = Planner { simulation: self.simulation(scenario, &secrets), ids: Ids::new(0), totals };
        // Spreading each app evens out the agents too, so it comes first.
        for evens_agents in [false, true] {
            for spec in &specs {
                while plan.moves.len() < limit
                    && let Some(one) = planner.next_move(spec, evens_agents, self)
                {
                    plan.moves.push(one);
                }
            }
        }
        plan
    }
}

/// Why the instances of an app or pod stay where they are.
fn why_fixed(spec: &RunSpec) -> Option<&'static str> {
    let wanted = spec.instances();
    [
        (spec.is_every_agent(), "it runs on every agent"),
        (spec.is_resident(), "it has persistent volumes"),
        (spec.run_once().is_some(), "it runs once"),
        (spec.drain_bounds(wanted).1 <= wanted, "it allows no additional instance, so a move would leave a gap"),
        (spec.placement_strategy() == Some(Strategy::Binpack), "its placement strategy is binpack"),
    ]
    .into_iter()
    .find_map(|(is_so, why)| is_so.then_some(why))
}

impl Planner<'_> {
    /// Makes the best move of one app in the simulation.
    fn next_move(&mut self, spec: &RunSpec, evens_agents: bool, dry_run: &DryRun<'_>) -> Option<Move> {
        let (instance, better) = self.candidates(spec, evens_agents, dry_run)?;
        let to = better.into_iter().take(TRIES_MAX).find(|agent| self.launch_on(spec, agent))?;
        self.simulation.end(&instance, spec);
        self.totals.entry(instance.agent.clone()).and_modify(|total| *total -= 1);
        *self.totals.entry(to.clone()).or_default() += 1;
        let host = self.simulation.scenario.agents.get(&to)?.info.hostname.clone();
        Some(Move { id: instance.app, instance: instance.id, from: (instance.agent, instance.host), to: (to, host) })
    }

    /// The instance in the worst place, and the agents that are better for it, the best first.
    fn candidates(&self, spec: &RunSpec, evens_agents: bool, dry_run: &DryRun<'_>) -> Option<(Instance, Vec<AgentId>)> {
        let rules = Rules::new(spec.constraints());
        let agents = &self.simulation.scenario.agents;
        let mut placed = Placed::new(&rules);
        let mut own = BTreeMap::<&AgentId, u32>::new();
        let real = dry_run.view.instances.get(spec.id())?;
        let mut movable = BTreeMap::<&AgentId, &Instance>::new();
        for one in self.simulation.instances.get(spec.id())?.values().filter(|one| one.is_wanted()) {
            placed.add(&rules, &AgentView::from(&**one), true);
            *own.entry(&one.agent).or_default() += 1;
            if real.contains_key(&one.id) {
                movable.insert(&one.agent, one);
            }
        }
        let needs = spec.resources();
        // `here` is 1 on the agent that has the instance now.
        let place = |agent: &AgentId, vacancy: &FreeResources, placed: &Placed, here: u32| {
            let total = u64::from((self.totals.get(agent).copied().unwrap_or(0) + 1).saturating_sub(here));
            let cpus = vacancy.info.resources.scalar(&ResourceName::Cpus).milli().max(1);
            let verdict = rules.evaluate(&AgentView::from(&*vacancy.info), placed);
            let own = own.get(agent).copied().unwrap_or(0) - here;
            let crowding = if evens_agents { total * 1_000_000_000 / cpus } else { 0 };
            let wastes_gpus = needs.gpus == 0 && vacancy.info.resources.scalar(&ResourceName::Gpus).milli() > 0;
            (Place { penalty: verdict.penalty, wastes_gpus, own, crowding }, verdict.broken.is_none())
        };
        let ranked = movable.into_values().filter_map(|one| {
            let vacancy = agents.get(&one.agent)?;
            placed.remove(&rules, &AgentView::from(one), true);
            let (place, _) = place(&one.agent, vacancy, &placed, 1);
            placed.add(&rules, &AgentView::from(one), true);
            Some((place, one))
        });
        let (worst, instance) = ranked.max_by_key(|(place, _)| *place)?;
        placed.remove(&rules, &AgentView::from(instance), true);
        let better = agents.iter().filter_map(|(agent, vacancy)| {
            let free = |name| vacancy.free.scalar(&name);
            if *agent == instance.agent || free(ResourceName::Cpus) < needs.cpus || free(ResourceName::Mem) < needs.mem
            {
                return None;
            }
            let (place, is_allowed) = place(agent, vacancy, &placed, 0);
            (is_allowed && place < worst).then_some((place, agent))
        });
        let mut better: Vec<(Place, &AgentId)> = better.collect();
        better.sort_unstable();
        Some((instance.clone(), better.into_iter().map(|(_, agent)| agent.clone()).collect()))
    }

    /// Launches one more instance on this agent, if it fits there while the old one still runs.
    fn launch_on(&mut self, spec: &RunSpec, agent: &AgentId) -> bool {
        let Self { simulation, ids, .. } = self;
        let only = simulation.scenario.agents.remove_entry(agent).into_iter().collect();
        let others = std::mem::replace(&mut simulation.scenario.agents, only);
        let outcomes = simulation.launch(&[(spec.clone(), 1)], &mut |app| ids.instance(app));
        let only = std::mem::replace(&mut simulation.scenario.agents, others);
        simulation.scenario.agents.extend(only);
        outcomes.values().any(|outcome| !outcome.placed.is_empty())
    }
}
