//! Dry runs: where instances would be launched after a drain or a deployment. Nothing changes.

use super::{Config, View, ids::Ids, instances::converge::surplus};
use crate::{
    app::{PathId, Timestamp},
    deployment::Deployment,
    instances::Instance,
    launch::{Outcome, Secrets, Simulation},
    run_spec::RunSpec,
};
use durable_core::dry_run::{Scenario, TaskOutcome, TaskOutcomes};
use proto_types::{AgentId, Role, demand::Demand};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The most instances that the dry run of one deployment places.
const INSTANCES_MAX: u32 = 20_000;

/// The most apps and pods whose room the master explains. It looks at all agents for each.
const EXPLAINED_MAX: usize = 8;

/// Answers dry runs with the code that matches real offers.
#[derive(Debug, Clone, Copy)]
pub struct DryRun<'a> {
    /// The state, with all apps and pods.
    pub view: &'a View,
    pub config: &'a Config,
    pub now: Timestamp,
}

/// Where the new instances of an app or pod would run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    pub id: PathId,
    /// The agents, each with its hostname and its number of new instances.
    pub agents: BTreeMap<AgentId, (String, u32)>,
    pub unplaced: u32,
    /// Why they have none, with numbers. If all have one, it is empty or says why they would wait for it.
    pub reason: String,
    /// The new instances, if the master should explain their room.
    pub demand: Option<Demand>,
}

impl DryRun<'_> {
    /// What would become of the tasks on the agents that the scenario takes away. As in a real drain, replacements first
    /// look for room beside the old instances.
    #[must_use]
    pub fn drain(&self, scenario: Scenario) -> TaskOutcomes {
        let all = self.view.instances.values().flat_map(|all| all.values());
        let leaving: Vec<&Arc<Instance>> = all.filter(|one| scenario.without.contains(&one.agent)).collect();
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let mut simulation = self.simulation(scenario, &secrets);
        let mut task_outcomes = TaskOutcomes::new();
        let mut replaced: BTreeMap<&PathId, (RunSpec, Vec<&Instance>)> = BTreeMap::new();
        for instance in leaving {
            // One that a drain is ending already still needs a place.
            let is_needed = instance.condition.is_active() && !instance.goal_stopped;
            let finishes = |spec: &RunSpec| simulation.scenario.let_jobs_finish && spec.run_once().is_some();
            match RunSpec::find(&self.view.root, &instance.app)
                .filter(|spec| is_needed && !finishes(spec) && !spec.is_every_agent())
            {
                Some(spec) => {
                    simulation.mark_leaving(instance);
                    replaced.entry(&instance.app).or_insert((spec, Vec::new())).1.push(instance);
                }
                None => {
                    simulation.remove(instance);
                    task_outcomes.extend(instance.tasks().map(|task| (task.clone(), TaskOutcome::Unneeded)));
                }
            }
        }
        for is_stopped in [false, true] {
            let is_due = |spec: &RunSpec| is_stopped || spec.drain_bounds(spec.instances()).1 > spec.instances();
            let due = replaced.values().filter(|(spec, all)| is_due(spec) && !all.is_empty());
            let wanted: Vec<_> = due.map(|(spec, all)| (spec.clone(), count(all.len()))).collect();
            let mut outcomes = launch(&mut simulation, &wanted);
            for (id, (_, instances)) in &mut replaced {
                instances.iter().for_each(|instance| simulation.remove(instance));
                let outcome = outcomes.remove(*id).unwrap_or_default();
                let decided = if is_stopped { instances.len() } else { outcome.placed.len().min(instances.len()) };
                for (index, instance) in instances.drain(..decided).enumerate() {
                    let task_outcome = |container| task_outcome(instance, &outcome, (index, container), is_stopped);
                    task_outcomes.extend(
                        instance.tasks().enumerate().map(|(container, task)| (task.clone(), task_outcome(container))),
                    );
                }
            }
        }
        task_outcomes
    }

    /// The roles whose headroom matters for [`Self::deploy`].
    #[must_use]
    pub fn roles(&self, plan: &Deployment) -> BTreeSet<Role> {
        let specs = changed(plan).into_iter().filter_map(|id| RunSpec::find(&plan.target, &id));
        specs.map(|spec| self.config.launch.role_of(&spec)).collect()
    }

    /// Where the new instances of a planned deployment would run, after the instances that it ends are gone.
    #[must_use]
    pub fn deploy(&self, plan: &Deployment, scenario: Scenario) -> Vec<Placement> {
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let mut simulation = self.simulation(scenario, &secrets);
        let mut wanted = Vec::new();
        let mut missing_of_each = Vec::new();
        let mut budget = INSTANCES_MAX;
        for id in changed(plan) {
            let spec = RunSpec::find(&plan.target, &id);
            let missing = self.end_unwanted(&mut simulation, &id, spec.as_ref());
            if let Some(spec) = spec.filter(|_| missing > 0) {
                let tried = missing.min(budget);
                budget -= tried;
                wanted.push((spec, tried));
                missing_of_each.push((id, missing));
            }
        }
        for id in changed(plan) {
            let moved = simulation.reservations.renamed_back(&id, &plan.original, &plan.target);
            moved.into_iter().for_each(|one| simulation.reservations.put(one));
        }
        let staying = simulation.instances.clone();
        let mut outcomes = launch(&mut simulation, &wanted);
        let placement = |(id, missing)| {
            let outcome = outcomes.remove(&id).unwrap_or_default();
            placement(id, missing, outcome, &simulation.scenario)
        };
        let mut placements: Vec<Placement> = missing_of_each.into_iter().map(placement).collect();
        // The master would not count the room of ending instances or of vacant reservations.
        let ends_none = staying.diff(&self.view.instances).next().is_none();
        let mut explained: Vec<_> = placements.iter_mut().zip(&wanted).collect();
        explained.retain(|(one, (spec, _))| one.unplaced > 0 || ends_none && !spec.is_resident());
        explained.sort_by_key(|(one, _)| one.unplaced == 0);
        for (one, (spec, count)) in explained.into_iter().take(EXPLAINED_MAX) {
            one.demand = Some(simulation.demand(spec, *count, &staying.get(&one.id).cloned().unwrap_or_default()));
        }
        placements
    }

    /// Those apps and pods for which one more instance finds a place.
    pub(super) fn with_room(&self, specs: &[RunSpec], scenario: Scenario) -> BTreeSet<PathId> {
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let wanted: Vec<(RunSpec, u32)> = specs.iter().map(|spec| (spec.clone(), 1)).collect();
        let outcomes = launch(&mut self.simulation(scenario, &secrets), &wanted);
        outcomes.into_iter().filter(|(_, outcome)| !outcome.placed.is_empty()).map(|(id, _)| id).collect()
    }

    /// Ends the instances that the new definition replaces or doesn't need. Returns how many new ones it needs.
    fn end_unwanted(&self, simulation: &mut Simulation<'_>, id: &PathId, spec: Option<&RunSpec>) -> u32 {
        let active = || {
            let all = self.view.instances.get(id).into_iter().flat_map(|all| all.values());
            all.filter(|instance| instance.condition.is_active())
        };
        let is_current = |one: &&Arc<Instance>| {
            one.is_wanted() && spec.is_some_and(|spec| spec.config_version() == one.config_version)
        };
        let mut staying: BTreeSet<_> = active().filter(is_current).map(|instance| instance.id.clone()).collect();
        let wanted = match spec.and_then(RunSpec::app).filter(|app| app.every_agent) {
            Some(app) => count(super::scaling::every_agent::Matching::new(app, &simulation.scenario).agents.len()),
            None => spec.map_or(0, |spec| spec.instances().saturating_sub(self.view.runs_over(spec))),
        };
        if let Some(spec) = spec.filter(|_| count(staying.len()) > wanted) {
            let extra = staying.len() - wanted as usize;
            for instance in surplus(spec, &self.view.reservations, active().filter(is_current), extra) {
                staying.remove(&instance);
            }
        }
        for instance in active().filter(|instance| !staying.contains(&instance.id)) {
            if let Some(old) = self.view.spec_of(instance) {
                simulation.end(instance, &old);
            }
        }
        wanted.saturating_sub(count(staying.len()))
    }

    pub(super) fn simulation<'a>(&'a self, scenario: Scenario, secrets: Secrets<'a>) -> Simulation<'a> {
        let instances = self.view.instances.clone();
        let reservations = self.view.reservations.clone();
        Simulation { settings: &self.config.launch, secrets, now: self.now, scenario, instances, reservations }
    }
}

fn launch(simulation: &mut Simulation<'_>, wanted: &[(RunSpec, u32)]) -> BTreeMap<PathId, Outcome> {
    // Ports follow from ids, so a fixed seed makes the same state give the same answer.
    let mut ids = Ids::new(0);
    simulation.launch(wanted, &mut |app| ids.instance(app))
}

/// The outcome for one task of the instance that takes the place with this index.
fn task_outcome(
    instance: &Instance,
    outcome: &Outcome,
    (index, container): (usize, usize),
    is_stopped: bool,
) -> TaskOutcome {
    let moves = if is_stopped { TaskOutcome::Restarts } else { TaskOutcome::Moves };
    match outcome.placed.get(index) {
        Some((agent, tasks)) => moves(agent.clone(), tasks.get(container).cloned().unwrap_or_default()),
        None if instance.reservation.is_some() => {
            TaskOutcome::Unplaceable(format!("its persistent volume is on {}", instance.host))
        }
        None => TaskOutcome::Unplaceable(outcome.reason.clone()),
    }
}

fn placement(id: PathId, missing: u32, Outcome { placed, mut reason }: Outcome, scenario: &Scenario) -> Placement {
    let unplaced = missing.saturating_sub(count(placed.len()));
    if unplaced == 0 {
        reason.clear();
    } else if reason.is_empty() {
        reason = format!("a dry run places at most {INSTANCES_MAX} instances");
    }
    let mut agents: BTreeMap<AgentId, (String, u32)> = BTreeMap::new();
    for (agent, _) in placed {
        let host = scenario.agents.get(&agent).map_or("", |vacancy| &vacancy.info.hostname);
        agents.entry(agent).or_insert_with(|| (host.to_owned(), 0)).1 += 1;
    }
    Placement { id, agents, unplaced, reason, demand: None }
}

/// The apps and pods that a deployment adds, changes or removes.
fn changed(plan: &Deployment) -> BTreeSet<PathId> {
    let apps = plan.target.changed_apps(&plan.original).into_iter().map(|change| change.id);
    apps.chain(plan.target.changed_pods(&plan.original).into_iter().map(|change| change.id)).collect()
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
