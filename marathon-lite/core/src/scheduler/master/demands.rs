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
    /// The instances of pods that are stopping and have an ended container.
    ending: BTreeMap<PathId, BTreeMap<TaskId, Arc<Instance>>>,
}

impl Demands {
    /// Containers end one by one, and a pod is only queued after the last. The master would free the first places by then.
    pub(crate) fn note_ending(&mut self, instance: &Arc<Instance>) {
        let has_ended = |condition| matches!(condition, Condition::Task(state) if state.is_terminal());
        if instance.containers.iter().any(|container| has_ended(container.condition))
            && instance.reservation.is_none()
            && !instance.is_wanted()
        {
            self.ending.entry(instance.app.clone()).or_default().insert(instance.id.clone(), Arc::clone(instance));
        }
    }
}

impl Marathon {
    /// Sends the demands if they have changed. This builds the whole list, so ticks call it and offers don't.
    pub(crate) fn send_demands(&mut self) {
        let of_pods = self.demand_places_of_pods();
        let is_idle = of_pods.is_empty()
            && self.queue.items().is_empty()
            && self.demands.sent.as_ref().is_some_and(Vec::is_empty);
        if is_idle || !self.queue.has_demands {
            return;
        }
        let (roles, now) = (self.roles(), self.wall());
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let input =
            MatchInput { now, instances: self.instances.by_app(), reservations: &self.reservations, secrets: &secrets };
        let demands = self.queue.demands(of_pods, &roles, &input);
        if self.demands.sent.as_ref() != Some(&demands) {
            self.demands.sent = Some(demands.clone());
            self.outbox.push(Body::SetDemands(demands));
        }
    }

    /// Names the containers of ending instances in their pods' demands. Returns the demands of pods that are not queued.
    fn demand_places_of_pods(&mut self) -> Vec<Demand> {
        let mut demands = Vec::new();
        for (id, instances) in &self.demands.ending {
            let tasks = instances.values().flat_map(|one| one.tasks().map(move |task| (task, &one.agent)));
            let tasks = tasks.take(REPLACED_MAX);
            if self.queue.items().contains_key(id) {
                tasks.for_each(|(task, agent)| self.queue.replaces(id, task, agent));
            } else if let Some(spec) = RunSpec::find(&self.view.root, id)
                && self.instances.counts(id).wanted() < self.needed(&spec)
            {
                demands.push(self.queue.demand_for_places(&spec, tasks.map(|(task, _)| task.clone()).collect()));
            }
        }
        self.demands.ending.retain(|_, instances| {
            instances.retain(|id, _| self.instances.get(id).is_some());
            !instances.is_empty()
        });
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
        (is_unreported || self.dirty_large.contains(&id) || self.queue.items().contains_key(&id)).then_some(id)
    }
}
