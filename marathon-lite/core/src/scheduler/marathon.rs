//! The state of marathon-lite's core, and the handling of each input.

use super::deployments::migrations::RunOnceDependencies;
use super::{
    Body, Config, Input, View,
    failover::{
        restore::RestoreGrace,
        unconfirmed::{Confirmation, Unconfirmed},
    },
    ids::Ids,
    instances::agent_drain::Drains,
    master::{demands::Demands, free_resources::FreeResourcesQuery},
    releases::fallback::Fallbacks,
    volumes::VolumeAgents,
};
use crate::{
    app::{PathId, Timestamp},
    deployment::DeploymentId,
    events::Event,
    instances::{Instance, Instances},
    launch::LaunchQueue,
    reservations::Reservations,
};
use durable_core::{Effect, Machine, Outbox};
use proto_types::{Now, SchedulerEvent, time::Monotonic};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// An app with more instances than this is only converged at ticks. This keeps a status update cheap, even if its app
/// has ten thousand instances.
const LARGE_APP: u32 = 100;

/// A master that has just restarted may not know the states of some instances for a long time. After this time, a new
/// leader trusts their stored states.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(60);

/// The whole state of marathon-lite. It takes an input and the time, and returns effects.
///
/// **Architecture invariant:** the core stores before it acts. Each launch, kill, acknowledgement and answer names the
/// commit that must be stored first. So a new leader finds the cause of every action that its predecessor has taken.
#[derive(Debug)]
pub struct Marathon {
    pub(super) config: Config,
    pub(super) ids: Ids,
    pub(super) view: View,
    pub(super) instances: Instances,
    pub(super) queue: LaunchQueue,
    pub(super) reservations: Reservations,
    pub(super) volumes: super::volumes::VolumeWork,
    pub(super) drains: Drains,
    pub(super) fallbacks: Fallbacks,
    /// The times at which the release of an app or pod must be checked again, even without an input.
    pub(super) release_checks: BTreeSet<(Timestamp, PathId)>,
    pub(super) demands: Demands,
    pub(super) run_once_dependencies: RunOnceDependencies,
    pub(super) scaling: super::scaling::Scaling,
    pub(super) free_resources_query: FreeResourcesQuery,
    pub(super) volume_agents: VolumeAgents,
    pub(super) restore_grace: Option<RestoreGrace>,
    pub(super) outbox: Outbox<Body>,
    /// The time of the input that is being handled.
    pub(super) now: Now,
    /// The apps and pods that have changed, and must be converged.
    pub(super) dirty: BTreeSet<PathId>,
    /// The changed apps and pods that wait for the next tick, because they are larger than [`LARGE_APP`].
    pub(super) dirty_large: BTreeSet<PathId>,
    /// The deployments that may be able to advance.
    pub(super) dirty_deployments: BTreeSet<DeploymentId>,
    /// The stored instances whose state this leader has not confirmed yet.
    pub(super) unconfirmed: Unconfirmed,
    /// Whether the framework is subscribed to the master.
    pub(super) subscribed: bool,
    /// When the deadlines of deployments were last checked.
    pub(super) deployments_checked_at: Monotonic,
    /// When the master was last asked for the states of all known instances.
    pub(super) reconciled_at: Monotonic,
}

impl Machine for Marathon {
    type Input = Input;
    type Action = Body;
    type View = View;

    const TICK: Input = Input::Tick;

    fn input_for(event: SchedulerEvent) -> Option<Input> {
        let is_ignored = matches!(
            event,
            SchedulerEvent::Message { .. }
                | SchedulerEvent::Failure { executor: Some(_), .. }
                | SchedulerEvent::Refused { .. }
        );
        (!is_ignored).then_some(Input::Scheduler(event))
    }

    fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect<Body>>) {
        self.now = now;
        let is_tick = matches!(input, Input::Tick);
        match input {
            Input::Command { request, command } => self.command(None, request, command),
            Input::CommandOf { caller, request, command } => self.command(Some(&caller), request, command),
            Input::Scheduler(event) => self.on_scheduler_event(event),
            Input::ConfirmRestore => self.confirm_restore(),
            Input::Reservation { agent, reservation, outcome } => self.on_reservation(agent, reservation, &outcome),
            Input::Volumes(list) => self.on_volumes(list.as_ref()),
            Input::Health { instance, check, result } => self.on_health(&instance, check, &result),
            Input::Readiness { instance, response } => self.on_readiness(&instance, response),
            Input::VolumeAgents(scenario) => {
                self.volume_agents = VolumeAgents { scenario: *scenario, described_at: now.monotonic };
            }
            Input::FreeResources { asked, scenario } => self.on_free_resources(asked, *scenario),
            Input::CpuUsage(milli) => self.on_cpu_usage(milli),
            Input::Balancers(listed) => self.on_balancers(listed),
            Input::Tick => self.on_tick(),
        }
        self.process_dirty(is_tick);
        self.send_interest();
        if is_tick {
            self.send_demands();
        }
        self.ask_for_free_resources();
        self.ask_for_volumes();
        self.keep_delays();
        self.update_instances_in_view();
        self.view.queue = self.queue.items().clone();
        self.outbox.flush(effects);
    }

    fn view(&self) -> View {
        self.view.clone()
    }
}

impl Marathon {
    fn on_scheduler_event(&mut self, event: SchedulerEvent) {
        match event {
            SchedulerEvent::Subscribed { framework, resumed } => self.on_subscribed(framework, resumed),
            SchedulerEvent::Disconnected { .. } => self.on_disconnected(),
            SchedulerEvent::DemandsUnsupported => self.queue.has_demands = false,
            SchedulerEvent::OfferDetails(details) => self.demands.details = details,
            SchedulerEvent::Offers(offers) => self.on_offers(offers),
            // The master refuses a launch on a rescinded offer, so the core need not act here.
            SchedulerEvent::Rescinded(_) => {}
            SchedulerEvent::Update(status) => self.on_update(status),
            SchedulerEvent::Rejected { task, rejection } => self.on_rejected(&task, &rejection),
            SchedulerEvent::Failure { agent, executor: None, .. } => self.on_agent_lost(&agent),
            SchedulerEvent::AgentNotices(notices) => self.on_agent_notices(notices),
            SchedulerEvent::Standby(_)
            | SchedulerEvent::StoredState(_)
            | SchedulerEvent::Reconciled
            | SchedulerEvent::Message { .. }
            | SchedulerEvent::Failure { .. }
            | SchedulerEvent::Refused { .. }
            | SchedulerEvent::Release(_) => {}
        }
    }

    pub(super) fn new(
        config: Config,
        view: View,
        instances: Instances,
        queue: LaunchQueue,
        reservations: Reservations,
        seed: u128,
        now: Now,
    ) -> Self {
        Self {
            config,
            ids: Ids::new(seed),
            view,
            instances,
            queue,
            reservations,
            volumes: super::volumes::VolumeWork::default(),
            drains: Drains::default(),
            fallbacks: Fallbacks::default(),
            release_checks: BTreeSet::new(),
            demands: Demands::default(),
            run_once_dependencies: RunOnceDependencies::default(),
            scaling: super::scaling::Scaling::default(),
            free_resources_query: FreeResourcesQuery::default(),
            volume_agents: VolumeAgents::default(),
            restore_grace: None,
            outbox: Outbox::default(),
            now,
            dirty: BTreeSet::new(),
            dirty_large: BTreeSet::new(),
            dirty_deployments: BTreeSet::new(),
            unconfirmed: Unconfirmed::default(),
            subscribed: false,
            deployments_checked_at: now.monotonic,
            reconciled_at: now.monotonic,
        }
    }

    /// Converges the dirty apps and advances the dirty deployments, until none is left.
    fn process_dirty(&mut self, is_tick: bool) {
        loop {
            while let Some(app) = self.dirty.pop_first() {
                if !is_tick && self.instances.counts(&app).total > LARGE_APP {
                    self.dirty_large.insert(app);
                } else {
                    self.converge(&app);
                    self.follow_volumes(&app);
                }
            }
            let Some(deployment) = self.dirty_deployments.pop_first() else { break };
            self.advance(&deployment);
        }
    }

    fn on_tick(&mut self) {
        self.dirty.append(&mut self.dirty_large);
        let now = self.wall();
        let kills = self.instances.kills_due(now);
        self.kill(kills);
        self.give_up_unreachable();
        self.watch_drains();
        self.watch_scaling();
        self.watch_restore_grace();
        self.watch_releases();
        self.watch_deployments();
        if self.subscribed && self.now.monotonic >= self.reconciled_at + CONFIRMATION_TIMEOUT {
            self.dirty.extend(self.unconfirmed.give_up());
        }
        if self.subscribed && self.now.monotonic >= self.reconciled_at + self.config.reconcile_every {
            self.reconcile();
        }
        self.watch_volumes();
    }

    /// Lets a new leader continue the work that it finds in the stored state.
    pub(super) fn resume_work(&mut self) {
        self.record_again();
        self.begin_restore_grace();
        self.resume_volumes();
        self.dirty_deployments.extend(self.view.deployments.keys().cloned());
        self.dirty.extend(self.view.root.apps().map(|app| app.id.clone()));
        self.dirty.extend(self.view.root.pods().map(|pod| pod.id.clone()));
        // Instances and locks may belong to apps that no longer exist.
        self.dirty.extend(self.instances.by_app().keys().cloned());
        self.dirty.extend(self.view.locks.keys().cloned());
        for instance in self.instances.by_app().clone().values().flat_map(|of_app| of_app.values()) {
            self.note_ending(instance, false);
        }
        let is_wanted = |instance: &&Arc<Instance>| instance.is_wanted();
        let wanted: Vec<Arc<Instance>> =
            self.instances.by_app().values().flat_map(|of_app| of_app.values()).filter(is_wanted).cloned().collect();
        for instance in wanted {
            self.queue.found(&instance);
            for task in instance.tasks() {
                self.unconfirmed.await_confirmation(&instance.app, Confirmation::OfTask(task.clone()));
            }
            if instance.runs() {
                for (check, _) in self.health_probes(&instance) {
                    if instance.health.get(check).is_some_and(|health| health.alive == Some(true)) {
                        self.unconfirmed
                            .await_confirmation(&instance.app, Confirmation::OfCheck(instance.id.clone(), check));
                    }
                }
                self.start_probes(&instance);
            }
        }
        self.update_instances_in_view();
    }

    /// Brings the instances and reservations of the view up to date.
    pub(super) fn update_instances_in_view(&mut self) {
        self.view.instances = self.instances.by_app().clone();
        self.view.reservations = self.reservations.clone();
    }

    /// The wall-clock time of the current input.
    pub(super) const fn wall(&self) -> Timestamp {
        Timestamp::from_millis(self.now.wall.0)
    }

    pub(super) fn publish(&mut self, event: Event) {
        self.outbox.push(Body::Publish(event));
    }
}
