//! Keeps one instance of an app on each agent that its constraints admit.
//!
//! The app's number of instances follows the agents, and the launch queue puts no two of one version on an agent. So
//! deployments, drains and lost agents work as for any app.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    constraints::{AgentView, Placed, Rules},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};
use durable_core::dry_run::Scenario;
use proto_types::{AgentId, TaskId, time::Monotonic, wording::count};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The active agents that one configuration of an app may use.
#[derive(Debug)]
pub(crate) struct Matching {
    config_version: Timestamp,
    rules: Rules,
    pub(crate) agents: BTreeSet<AgentId>,
    active: usize,
}

impl Matching {
    pub(crate) fn new(app: &AppDefinition, scenario: &Scenario) -> Self {
        let config_version = app.version_info.last_config_change_at;
        let rules = Rules::new(&app.constraints);
        let placed = Placed::new(&rules);
        let spec = RunSpec::App(Arc::new(app.clone()));
        let is_fit = |id: &AgentId| {
            scenario.unfit.get(id).is_none_or(|unfit| spec.condition_against(&unfit.conditions).is_none())
        };
        let all = scenario.agents.iter().filter(|(id, _)| is_fit(id));
        let admitted = all.filter(|(_, one)| rules.evaluate(&AgentView::from(&*one.info), &placed).broken.is_none());
        let agents = admitted.map(|(id, _)| id.clone()).collect();
        Self { config_version, rules, agents, active: scenario.agents.len() }
    }
}

impl View {
    /// The definition that decides where instances belong. That is the working one while the newest may not start.
    pub(super) fn placing_definition(&self, app: &Arc<AppDefinition>) -> Arc<AppDefinition> {
        let spec = RunSpec::App(Arc::clone(app));
        let working = self.fallback(&spec).filter(|_| !self.may_start(&spec));
        Arc::clone(working.as_ref().and_then(RunSpec::app).unwrap_or(app))
    }
}

impl Marathon {
    pub(super) fn count_agents(&mut self, scenario: &Scenario) {
        for (id, matching) in &mut self.scaling.every_agent {
            let placed = self.view.root.app(id).map(|app| self.view.placing_definition(app));
            *matching = placed.map(|app| Matching::new(&app, scenario));
            self.dirty.insert(id.clone());
        }
    }

    /// Whether a deployment has to wait, because the app's number of instances is not known yet.
    pub(crate) fn awaits_agent_count(&self, id: &PathId) -> bool {
        matches!(self.scaling.every_agent.get(id), Some(None))
    }

    pub(super) fn follow_agents(&mut self, app: &Arc<AppDefinition>) {
        let id = &app.id;
        let config_version = self.view.placing_definition(app).version_info.last_config_change_at;
        let known = self.scaling.every_agent.entry(id.clone()).or_default();
        known.take_if(|matching| matching.config_version != config_version);
        let Some(matching) = known else {
            self.scaling.agents_due = Monotonic::default();
            let waits = "it runs on every agent, and waits for the master's list of agents".to_owned();
            self.view.scaling.insert(id.clone(), vec![waits]);
            return;
        };
        let placed = Placed::new(&matching.rules);
        let staying = self.instances.of_app(id).map(|one| &**one).filter(|one| one.is_wanted() && !one.is_leaving());
        let (admitted, misplaced): (Vec<&Instance>, Vec<&Instance>) =
            staying.partition(|one| matching.rules.evaluate(&AgentView::from(*one), &placed).broken.is_none());
        // An agent that is away or deactivated keeps its instance.
        let active = matching.agents.iter().filter(|agent| !self.drains.contains(agent));
        let agents: BTreeSet<&AgentId> = active.chain(admitted.iter().map(|one| &one.agent)).collect();
        let instances = u32::try_from(agents.len()).unwrap_or(u32::MAX);
        let all = count(matching.active as u64, "active agent");
        let line = format!("it runs on every agent that its constraints admit: {} of {all}", matching.agents.len());
        let preferred = self.fallbacks.of(id).map_or(config_version, RunSpec::config_version);
        let mut unwanted = replaced(admitted, preferred);
        unwanted.extend(misplaced.iter().map(|one| one.id.clone()));
        self.view.scaling.insert(id.clone(), vec![line]);
        if instances != app.instances {
            self.set_instances(app, instances);
        }
        if !self.view.locks.contains_key(id) && !self.must_delay_stops(id) {
            unwanted.iter().for_each(|instance| self.stop(instance));
        }
    }
}

/// The instances that serve beside a better one on the same agent: one of this release, or else a newer one.
pub(crate) fn replaced<'a>(
    instances: impl IntoIterator<Item = &'a Instance>,
    config_version: Timestamp,
) -> BTreeSet<TaskId> {
    let mut serving: Vec<&Instance> = instances.into_iter().filter(|one| one.serves()).collect();
    serving.sort_by_key(|one| (one.config_version == config_version, one.staged_at));
    let mut newest: BTreeMap<&AgentId, &TaskId> = BTreeMap::new();
    serving.into_iter().filter_map(|one| newest.insert(&one.agent, &one.id).cloned()).collect()
}
