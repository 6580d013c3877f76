//! What the scheduler does by itself to keep apps in shape: autoscaling, one instance on every agent, and rebalancing.
//!
//! None of it is a deployment, so it never locks an app, and it adds no versions.

mod autoscale;
pub(crate) mod every_agent;
mod moves;
mod rebalance;
mod traffic;

pub use crate::traffic::Traffic;
pub use moves::{MOVES_MAX, Move, Moves};
pub use rebalance::Rebalancing;

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::Deployment,
    run_spec::RunSpec,
    scheduler::{
        Body, Marathon, View,
        stored::{self, Key},
    },
    scope::is_within,
};
use durable_core::dry_run::Scenario;
use proto_types::time::Monotonic;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The master's answer lists all agents, so it is only asked this often unless somebody waits for it.
const AGENTS_EVERY: Duration = Duration::from_secs(5);

/// A slow master answers after later questions were sent. Answers to older ones than these are dropped.
const OPEN_QUESTIONS_MAX: usize = 16;

/// The state that a new leader finds out again.
#[derive(Debug, Default)]
pub(crate) struct Scaling {
    autoscaled: BTreeMap<PathId, autoscale::Load>,
    cpu: autoscale::CpuUsage,
    balancers: autoscale::Balancers,
    /// The apps that run on every agent. None: the agents are not counted yet.
    every_agent: BTreeMap<PathId, Option<every_agent::Matching>>,
    moving: BTreeMap<PathId, rebalance::Moving>,
    checked: Monotonic,
    agents_due: Monotonic,
    /// When the questions were sent whose answers still count, the newest first.
    agents_asked: VecDeque<Timestamp>,
}

impl Marathon {
    /// Notes how an app is scaled now, and brings its number of instances and its move up to date.
    pub(crate) fn follow_scaling(&mut self, id: &PathId) {
        let app = self.view.root.app(id).cloned();
        if app.is_none() {
            self.view.traffic.remove(id);
        }
        if app.as_ref().is_some_and(|app| app.autoscale.is_some()) {
            self.scaling.autoscaled.entry(id.clone()).or_default();
        } else if self.scaling.autoscaled.remove(id).is_some() {
            self.view.at_maximum.remove(id);
            self.view.scaling.remove(id);
        }
        if let Some(app) = app.filter(|app| app.every_agent && self.view.placing_definition(app).every_agent) {
            self.follow_agents(&app);
        } else if self.scaling.every_agent.remove(id).is_some() {
            self.view.scaling.remove(id);
        }
        if self.view.failed_moves.contains_key(id) && self.view.locks.contains_key(id) {
            self.view.failed_moves.remove(id);
        }
        self.advance_move(id);
    }

    pub(crate) fn watch_scaling(&mut self) {
        let now = self.now.monotonic;
        if !self.subscribed || now < self.scaling.checked + CHECK_EVERY {
            return;
        }
        self.scaling.checked = now;
        self.autoscale();
        self.judge_responses();
        self.dirty.extend(self.scaling.moving.keys().cloned());
        let needs_agents = !self.scaling.every_agent.is_empty() || self.is_rebalancing_due();
        if needs_agents && now >= self.scaling.agents_due {
            let asked = self.wall();
            self.scaling.agents_due = now + AGENTS_EVERY;
            self.scaling.agents_asked.push_front(asked);
            self.scaling.agents_asked.truncate(OPEN_QUESTIONS_MAX);
            let roles = self.roles().into_iter().collect();
            self.outbox.push(Body::ListFreeResources { asked, roles });
        }
    }

    /// The master has listed the active agents.
    pub(crate) fn on_agents(&mut self, asked: Timestamp, scenario: &Scenario) {
        // The answers to other questions lack the limits of some roles.
        if let Some(index) = self.scaling.agents_asked.iter().position(|open| *open == asked) {
            self.scaling.agents_asked.truncate(index + 1);
            self.count_agents(scenario);
            self.begin_moves(scenario);
        }
    }

    /// Changes an app's number of instances within its current version, also for the deployment that leads to it.
    fn set_instances(&mut self, app: &AppDefinition, instances: u32) {
        let id = &app.id;
        let version = app.version;
        let app = self.put_scaled_version(app, instances);
        self.outbox.put(&Key::App(id.clone()), stored::app(&app));
        let leads_to_it = |one: &&Arc<Deployment>| one.target.app(id).is_some_and(|target| target.version == version);
        if let Some(mut deployment) = self.view.deployment_of(id).filter(leads_to_it).map(|one| Deployment::clone(one))
        {
            deployment.target.put_scaled_app(Arc::clone(&app));
            let running = deployment.original.app(id).filter(|_| self.awaits_its_step(&deployment, id));
            if let Some(running) = running.filter(|running| running.version != version)
                && let Some(autoscale) = running.autoscale.as_ref().filter(|_| app.autoscale.is_some())
            {
                let running = self.put_scaled_version(running, autoscale.bound(instances));
                deployment.original.put_scaled_app(running);
            }
            self.view.deployments.insert(deployment.id.clone(), Arc::new(deployment));
        }
        self.view.root.put_scaled_app(app);
    }

    fn put_scaled_version(&mut self, app: &AppDefinition, instances: u32) -> Arc<AppDefinition> {
        let app = Arc::new(AppDefinition { instances, ..app.clone() });
        self.view.app_versions.entry(app.id.clone()).or_default().insert(app.version, Arc::clone(&app));
        self.outbox.put(&Key::AppVersion(app.id.clone(), app.version), stored::app(&app));
        app
    }

    /// Whether an app still runs as before its deployment, because that waits for other apps.
    fn awaits_its_step(&self, deployment: &Deployment, id: &PathId) -> bool {
        let is_later = self.view.locks.get(id).is_some_and(|lock| lock.last_step > deployment.current_step);
        self.view.awaited.contains_key(id) || is_later && deployment.progress.open(id).is_none()
    }
}

impl View {
    /// Whether there is an app, pod or group at this path.
    #[must_use]
    pub fn has_path(&self, path: &PathId) -> bool {
        RunSpec::find(&self.root, path).is_some() || self.root.group(path).is_some()
    }

    /// How the number and the places of an app's or pod's instances are chosen, with numbers.
    pub(crate) fn explain_scaling(&self, id: &PathId, now: Timestamp) -> Vec<String> {
        let requests = self.rebalancing.iter().filter(|(path, _)| is_within(id, path));
        let own = self.scaling.get(id).into_iter().flatten().chain(self.failed_moves.get(id)).cloned();
        own.chain(requests.map(|(path, request)| request.describe(path, now))).collect()
    }
}
