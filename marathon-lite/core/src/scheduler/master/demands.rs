//! Sends the demands to the master, and finds the apps for which it has kept room.

use crate::{
    app::PathId,
    instances::{Condition, Instance, app_of},
    launch::{KeptForApps, MatchInput, demands::REPLACED_MAX},
    run_spec::RunSpec,
    scheduler::{Body, Marathon},
};
use proto_types::{
    TaskId,
    demand::{Demand, KeptFor, KeptRoom, OfferDetails},
};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// The session repeats this list after a failover. None: this leader has sent none.
    sent: Option<Vec<Demand>>,
    /// The details of the next offers.
    pub(crate) details: Vec<OfferDetails>,
    /// The instances that have left places, but whose replacements are not queued yet.
    ending: BTreeMap<PathId, BTreeMap<TaskId, Arc<Instance>>>,
}

impl Marathon {
    /// A pod is only queued after its last container has ended, and an app may wait for another instance that is being
    /// killed. The master would free the places by then.
    pub(crate) fn note_ending(&mut self, instance: &Arc<Instance>, is_gone: bool) {
        let has_ended = |condition| matches!(condition, Condition::Task(state) if state.is_terminal());
        let is_ending = !instance.is_wanted() && instance.containers.iter().any(|one| has_ended(one.condition));
        let has_exited = is_gone && !instance.goal_stopped;
        if instance.reservation.is_none() && (is_ending || (has_exited && self.awaits_kills(&instance.app))) {
            let ending = self.demands.ending.entry(instance.app.clone()).or_default();
            ending.insert(instance.id.clone(), Arc::clone(instance));
        }
    }

    /// Whether an app or pod lacks instances, and queues none until others have been killed.
    fn awaits_kills(&self, id: &PathId) -> bool {
        let counts = self.instances.counts(id);
        counts.stopping > 0
            && !self.queue.items().contains_key(id)
            && RunSpec::find(&self.view.root, id).is_some_and(|spec| counts.wanted() < self.needed(&spec))
    }

    /// Sends the demands if they have changed. This builds the whole list, so ticks call it and offers don't.
    pub(crate) fn send_demands(&mut self) {
        let of_places = self.demand_places();
        let is_idle = of_places.is_empty()
            && self.queue.items().is_empty()
            && self.demands.sent.as_ref().is_some_and(Vec::is_empty);
        if is_idle || !self.queue.has_demands {
            return;
        }
        let roles = self.roles();
        let now = self.wall();
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let input = MatchInput {
            now,
            instances: self.instances.by_app(),
            reservations: &self.reservations,
            restarts: &self.view.restarts,
            secrets: &secrets,
            may_use: &|spec, volume| self.view.may_use(spec, volume),
        };
        let demands = self.queue.demands(of_places, &roles, &input);
        if self.demands.sent.as_ref() != Some(&demands) {
            self.demands.sent = Some(demands.clone());
            self.outbox.push(Body::SetDemands(demands));
        }
    }

    /// Names the tasks of ending instances in the demands. Returns the demands of apps and pods that are not queued.
    fn demand_places(&mut self) -> Vec<Demand> {
        let mut demands = Vec::new();
        for (id, instances) in &self.demands.ending {
            let tasks = instances.values().flat_map(|one| one.tasks().map(move |task| (task, &one.agent)));
            let tasks = tasks.take(REPLACED_MAX);
            if self.queue.items().contains_key(id) {
                tasks.for_each(|(task, agent)| self.queue.replaces(id, task, agent));
            } else if let Some(spec) = RunSpec::find(&self.view.root, id)
                && self.instances.counts(id).wanted() < self.needed(&spec)
            {
                let mut demand = self.queue.demand_for_places(&spec, tasks.map(|(task, _)| task.clone()).collect());
                demand.count = demand.count.min(self.needed(&spec) - self.instances.counts(id).wanted());
                demands.push(demand);
            }
        }
        let mut ending = std::mem::take(&mut self.demands.ending);
        ending.retain(|app, instances| {
            if !self.awaits_kills(app) {
                instances.retain(|id, _| self.instances.get(id).is_some());
            }
            !instances.is_empty()
        });
        self.demands.ending = ending;
        demands
    }

    /// Demands the room of instances that are about to stop. A task of the new size keeps its place without that.
    pub(crate) fn demand_room_of(&mut self, spec: &RunSpec, stopping: &[TaskId]) {
        for instance in stopping.iter().filter_map(|id| self.instances.get(id)).filter(|one| one.reservation.is_none())
        {
            if self.view.spec_of(instance).is_none_or(|old| old.tasks() > 1 || old.resources() != spec.resources()) {
                instance.tasks().for_each(|task| self.queue.replaces(spec.id(), task, &instance.agent));
            }
        }
    }

    /// The kept room in the offers that have just arrived.
    pub(super) fn take_kept_room(&mut self) -> KeptForApps {
        let details = std::mem::take(&mut self.demands.details);
        let with_app = |room: KeptRoom| Some((self.app_for(&room.purpose)?, room));
        details.into_iter().map(|one| (one.offer, one.kept.into_iter().filter_map(with_app).collect())).collect()
    }

    /// The app or pod that gets kept room. None if it wants nothing more, so that all may use the room.
    fn app_for(&self, purpose: &KeptFor) -> Option<PathId> {
        let id = purpose.task().map_or_else(|| PathId::parse(purpose.demand()?).ok(), app_of)?;
        // A place can arrive before its task's last update, and large apps are only queued at the next tick.
        let is_unreported = purpose.task().is_some_and(|task| self.instances.of_task(task).is_some());
        let is_wanted =
            self.dirty_large.contains(&id) || self.queue.items().contains_key(&id) || self.awaits_kills(&id);
        (is_unreported || is_wanted).then_some(id)
    }
}
