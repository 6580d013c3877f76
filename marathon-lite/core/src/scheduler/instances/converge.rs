//! Launches and kills instances until each app has the wanted number in the wanted version.

use crate::{
    app::{DRAIN_LABEL, PathId, Timestamp},
    constraints,
    deployment::{ActionKind, Decision, Deployment, Kill, Room},
    events,
    instances::Instance,
    kill,
    launch::OldInstances,
    release::Releases,
    reservations::Reservations,
    run_spec::RunSpec,
    scheduler::{Marathon, View, stored::Key},
};
use imbl::OrdMap;
use proto_types::TaskId;
use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

impl Marathon {
    /// Looks at one app or pod, and does what is missing to what it is to be.
    pub(crate) fn converge(&mut self, id: &PathId) {
        self.follow_scaling(id);
        self.follow_release(id);
        self.expunge_replaced(id);
        let spec = RunSpec::find(&self.view.root, id);
        let Some((deployment, kind)) = self.view.deployment_of(id).cloned().zip(self.view.unfinished_action(id)) else {
            return self.keep(id, spec);
        };
        match deployment.progress.open(id).map(|open| open.kind) {
            Some(open) if spec.as_ref().is_some_and(|spec| self.view.holds_back(spec, open)) => self.keep(id, spec),
            Some(_) if self.awaits_agent_count(id) => {}
            Some(_) => self.run_step_action(id, &deployment),
            None if kind == ActionKind::ScaleApplication => self.keep_as_before(id, spec, &deployment),
            None => self.keep(id, spec),
        }
    }

    /// The scaling of an app or pod has not begun, so it keeps its number of instances.
    fn keep_as_before(&mut self, id: &PathId, spec: Option<RunSpec>, deployment: &Deployment) {
        match spec.zip(RunSpec::find(&deployment.original, id)) {
            Some((spec, before)) => self.keep_count(&spec.with_instances(before.instances())),
            None => self.queue.clear_demand(id),
        }
    }

    /// Does what the deployment's current step wants of an app or pod.
    fn run_step_action(&mut self, id: &PathId, deployment: &Arc<Deployment>) {
        let now = self.wall();
        let Some(open) = deployment.progress.open(id).copied() else { return };
        let spec = RunSpec::find(&deployment.target, id);
        let ended = spec.as_ref().map_or(0, |spec| self.view.runs_over(spec));
        spec.iter().for_each(|spec| self.stop_leaving(spec));
        let release =
            spec.as_ref().map(|spec| self.view.release_state(spec, self.fallbacks.of(id))).unwrap_or_default();
        let Some(mut decision) = deployment.decide(id, self.instances.of_app(id), ended, release, now) else { return };
        if let Some(spec) = spec.as_ref().filter(|_| open.kind == ActionKind::ScaleApplication) {
            decision.launch = decision.launch.min(self.launch_limit(spec));
            if self.view.awaits_trial(spec) {
                decision = decision.unfinished("waiting until the first instances have stayed healthy");
            }
        }
        if let Some((spec, working)) = spec.as_ref().zip(self.fallbacks.of(id)) {
            decision.launch_old = decision.launch_old.min(self.volumes_for(spec, working));
        }
        let decision = if self.may_have_too_few(id, spec.as_ref()) { decision.without_kills() } else { decision };
        let is_upgrade = open.kind == ActionKind::RestartApplication;
        let good = spec.as_ref().filter(|_| is_upgrade).and_then(|spec| self.fallback_in_turn(spec, &decision));
        let is_queued = good.is_none() && spec.as_ref().is_some_and(|spec| self.queue.holds(spec));
        let decision = if is_queued { self.make_room(id, deployment, decision) } else { decision };
        match (&good, &spec) {
            (Some(good), _) => self.want(good, decision.launch_old),
            (None, Some(spec)) if is_upgrade => self.want(spec, decision.launch),
            (None, Some(spec)) => {
                self.stop_instances_of_failed_releases(spec);
                self.want_working(spec, decision.launch);
            }
            (None, None) => self.queue.clear_demand(id),
        }
        let has_killed = self.kill_as_decided(spec.as_ref(), &decision, is_upgrade);
        if is_queued && !has_killed {
            self.take_room_of_removed_apps(id, deployment);
        }
        let mut next = Deployment::clone(deployment);
        let gives_places = matches!(decision.room, Room::Made(_))
            || (is_upgrade && has_killed && spec.as_ref().is_some_and(RunSpec::is_resident));
        if gives_places {
            next.limit_old(id, deployment.old_instances(id, self.instances.of_app(id)).len() as u32);
        }
        if next.record(id, &decision, now) || gives_places {
            if next.progress.open(id).is_some_and(|after| gives_places || after.canary != open.canary) {
                self.put_step(next);
            } else {
                // Found out again from the instances, so it is not worth storing.
                self.view.deployments.insert(next.id.clone(), Arc::new(next));
            }
        }
        if decision.is_finished() {
            self.dirty.insert(id.clone());
            if open.kind == ActionKind::StopApplication {
                self.publish(events::app_terminated(now, id));
                self.clean_up(id);
            }
            self.dirty_deployments.insert(deployment.id.clone());
        }
    }

    /// Where old instances hold the room of new ones, some of them end first.
    fn make_room(&mut self, id: &PathId, deployment: &Deployment, decision: Decision) -> Decision {
        if !matches!(decision.room, Room::MayBeMade(_)) || !self.queue.is_stuck(id, self.wall()) {
            return decision;
        }
        let Some(instances) = self.instances.by_app().get(id).cloned() else { return decision };
        let order = deployment.old_instances(id, instances.values());
        let specs = self.specs_of(&order, &instances);
        decision.making_room(self.in_the_way(id, OldInstances { order: &order, instances: &instances, specs: &specs }))
    }

    /// The definitions of these instances, by their releases.
    pub(crate) fn specs_of(
        &self,
        ids: &[TaskId],
        instances: &OrdMap<TaskId, Arc<Instance>>,
    ) -> BTreeMap<Timestamp, RunSpec> {
        let mut specs = BTreeMap::new();
        for instance in ids.iter().filter_map(|id| instances.get(id)) {
            if let Entry::Vacant(vacant) = specs.entry(instance.config_version)
                && let Some(spec) = self.spec_of(instance)
            {
                vacant.insert(spec);
            }
        }
        specs
    }

    /// The old instances that have to end before a queued one finds room, once the master has confirmed that there is none.
    pub(crate) fn in_the_way(&mut self, id: &PathId, old: OldInstances<'_>) -> Vec<TaskId> {
        if !self.subscribed || old.order.is_empty() {
            return Vec::new();
        }
        let now = self.wall();
        let secrets = |source: &str| self.config.secrets.resolve(&self.view.secrets, source);
        let in_the_way = self.queue.in_the_way(id, old, &secrets, now);
        if in_the_way.is_empty() || !self.is_cluster_full(id) { Vec::new() } else { in_the_way }
    }

    /// Returns whether any instance is killed.
    fn kill_as_decided(&mut self, spec: Option<&RunSpec>, decision: &Decision, is_upgrade: bool) -> bool {
        let kill = match (&decision.kill, spec) {
            (Kill::These(these), _) => these.clone(),
            (Kill::Any(count), Some(spec)) => self.surplus(spec, *count as usize),
            (Kill::Any(_), None) => Vec::new(),
        };
        if let Some(spec) = spec {
            self.demand_room_of(spec, &kill);
        }
        if matches!(decision.room, Room::Made(_)) {
            // The cluster is full, so the master must know before the kills who gets the room.
            self.send_demands();
        }
        let skips_drain = is_upgrade && spec.is_some_and(|spec| self.leaves_no_successor(spec, decision, &kill));
        for instance in &kill {
            if skips_drain { self.stop_undrained(instance) } else { self.stop(instance) }
        }
        !kill.is_empty()
    }

    /// Whether an upgrade stops its last instances, and can only start new ones afterwards. A drain that the app has not
    /// asked for itself would then only add to the outage.
    fn leaves_no_successor(&self, spec: &RunSpec, decision: &Decision, kill: &[TaskId]) -> bool {
        let starts_afterwards = decision.launch == 0 || matches!(decision.room, Room::Made(_));
        let is_last = self.instances.counts(spec.id()).wanted() as usize <= kill.len();
        spec.instances() > 0 && starts_afterwards && is_last && !spec.labels().contains_key(DRAIN_LABEL)
    }

    /// Keeps an app or pod at its number of instances, whatever version those are of that are there. What nobody wants
    /// any more goes.
    fn keep(&mut self, id: &PathId, spec: Option<RunSpec>) {
        let Some(spec) = spec else {
            let all: Vec<TaskId> =
                self.instances.of_app(id).filter(|one| !one.goal_stopped).map(|one| one.id.clone()).collect();
            for instance in &all {
                self.stop(instance);
            }
            if self.instances.counts(id).total == 0 {
                self.clean_up(id);
            }
            return;
        };
        self.keep_count(&self.view.with_kept_count(&spec));
    }

    fn keep_count(&mut self, spec: &RunSpec) {
        let id = spec.id();
        self.stop_instances_of_failed_releases(spec);
        self.stop_leaving(spec);
        let count = self.needed(spec) + self.moving_count(id);
        let counts = self.instances.counts(id);
        let missing = count.saturating_sub(self.placed(spec) - counts.leaving).min(self.launch_limit(spec));
        let extra = (counts.wanted() - counts.leaving).saturating_sub(count) as usize;
        if extra > 0 && !self.may_have_too_few(id, Some(spec)) {
            for instance in self.surplus(spec, extra) {
                self.stop(&instance);
            }
        }
        self.want_working(spec, missing);
    }

    /// Queues instances outside the steps of an upgrade.
    fn want_working(&mut self, spec: &RunSpec, count: u32) {
        match self.fallbacks.of(spec.id()) {
            Some(working) => {
                let (next, count) = self.next_for_volumes(spec, working, count);
                self.want(&next, count);
            }
            None if self.view.may_start(spec) => self.want(spec, count),
            None => self.queue.clear_demand(spec.id()),
        }
    }

    fn want(&mut self, spec: &RunSpec, count: u32) {
        let count = if self.view.awaits_release(spec) { 0 } else { count };
        self.queue.want(spec, count, self.wall());
        self.pin_replacement(spec.id());
    }

    /// How many instances an app or pod needs now.
    pub(crate) fn needed(&self, spec: &RunSpec) -> u32 {
        spec.instances().saturating_sub(self.view.runs_over(spec))
    }

    /// How many instances take up a place. One that is being killed is replaced when its end is told, so that there are
    /// never more than wanted. Unless it is drained.
    pub(crate) fn placed(&self, spec: &RunSpec) -> u32 {
        let counts = self.instances.counts(spec.id());
        if spec.replaces_drained() { counts.wanted() } else { counts.active }
    }

    fn staying(&self, id: &PathId) -> impl Iterator<Item = &Arc<Instance>> {
        self.instances.of_app(id).filter(|one| one.is_wanted() && !one.is_leaving())
    }

    /// Whether an app or pod may have fewer instances than it seems: then none of them is killed because there are others.
    fn may_have_too_few(&self, id: &PathId, spec: Option<&RunSpec>) -> bool {
        self.must_delay_stops(id) && spec.is_some_and(|spec| spec.instances() > 0)
    }

    /// The instances that go first. Those of other releases go before those of the working one.
    fn surplus(&self, spec: &RunSpec, count: usize) -> Vec<TaskId> {
        let working = self.view.releases.get(spec.id()).and_then(Releases::working);
        let is_trusted = |instance: &&Arc<Instance>| Some(instance.config_version) == working && instance.serves();
        let (trusted, others): (Vec<_>, Vec<_>) = self.staying(spec.id()).partition(is_trusted);
        let mut going = surplus(spec, &self.reservations, others.iter().copied(), count.min(others.len()));
        going.extend(surplus(spec, &self.reservations, trusted.into_iter(), count - going.len()));
        going
    }

    /// Nothing is left of it but what was remembered.
    fn clean_up(&mut self, id: &PathId) {
        self.queue.forget(id);
        self.view.dropped_since.remove(id);
        if self.view.failures.remove(id).is_some() {
            self.outbox.remove(&Key::Failure(id.clone()));
        }
        if self.view.restarts.remove(id).is_some() {
            self.outbox.remove(&Key::Restarts(id.clone()));
        }
        self.forget_runs(id);
        self.forget_images(id);
    }
}

impl View {
    /// How many runs of an app that runs to its end are over.
    pub(crate) fn runs_over(&self, spec: &RunSpec) -> u32 {
        self.ended_runs(spec).map_or(0, |(succeeded, failed)| succeeded.saturating_add(failed))
    }
}

/// The instances that go first if `count` of them have to. Those that do not serve go before all others.
pub(crate) fn surplus<'a>(
    spec: &RunSpec,
    reservations: &Reservations,
    staying: impl Iterator<Item = &'a Arc<Instance>>,
    count: usize,
) -> Vec<TaskId> {
    let balanced = |others: &[&Instance], missing| constraints::surplus(spec.constraints(), others, missing);
    let (serving, others): (Vec<_>, Vec<_>) = staying.partition(|instance| instance.serves());
    let mut going = kill::select(others, count, spec.kill_selection(), reservations, balanced);
    going.extend(kill::select(serving, count - going.len(), spec.kill_selection(), reservations, balanced));
    going.iter().map(|instance| instance.id.clone()).collect()
}
