//! Carries out the transitions of instances: stores them first, then sends events and kills.

use crate::{
    app::{AppDefinition, UnreachableStrategy},
    instances::{Instance, Restarts, Rules, TaskFailure, Transition, TransitionKind},
    run_spec::RunSpec,
    scheduler::{
        Body, Marathon,
        failover::unconfirmed::confirmations,
        stored::{self, Key},
    },
};
use proto_types::{AgentId, AgentInfo, KillPolicy, TaskId, TaskState};
use std::{sync::Arc, time::Duration};

impl Marathon {
    /// Does everything that follows from what happened to an instance.
    pub(crate) fn apply_transition(&mut self, transition: Transition) {
        if let Some(write) = transition.object() {
            self.outbox.write(write);
        }
        self.kill(transition.kills.clone());
        self.outbox.extend(transition.events.iter().cloned().map(Body::Publish));
        if transition.kind == TransitionKind::Unchanged {
            return;
        }
        let Some(instance) = transition.after.as_ref().or(transition.before.as_ref()) else { return };
        self.dirty.insert(instance.app.clone());
        self.note_ending(instance, transition.is_gone());
        self.count_lost_instance(&transition);
        self.note_start_on_volume(&transition);
        if transition.started_running() && !instance.goal_stopped {
            self.start_probes(instance);
        }
        let goes = instance.goal_stopped && transition.before.as_ref().is_some_and(|before| !before.goal_stopped);
        if transition.stopped_running() || goes {
            self.outbox.push(Body::StopProbes(instance.id.clone()));
        }
        if transition.is_gone() || transition.stopped_running() || goes {
            self.confirm(&instance.app, confirmations(instance));
        }
        if let Some(failure) = &transition.failure {
            self.outbox.put(&Key::Failure(instance.app.clone()), stored::failure(failure));
            self.view.failures.insert(instance.app.clone(), failure.clone());
        }
        if let Some(dropped) = transition.failure.as_ref().filter(|failure| failure.state == TaskState::Dropped) {
            self.view.dropped_since.entry(instance.app.clone()).or_insert(dropped.timestamp);
        } else if transition.started_running() {
            self.view.dropped_since.remove(&instance.app);
        }
        self.note_recovered_agent(instance);
        if let Some(end) = &transition.restart {
            self.restarted(instance, end.clone());
        }
        if transition.is_gone() {
            self.queue.instance_gone(&instance.app, self.wall());
            self.on_reservation_vacated(instance);
            self.run_ended(instance);
        }
        if transition.delays_launch
            && let Some(spec) = self.spec_of(instance)
        {
            let ran = instance.started_at.map_or(Duration::ZERO, |started| self.wall().since(started));
            self.queue.failed(&instance.app, instance.config_version, spec.backoff(), ran, self.wall());
        }
    }

    /// The master has described an agent. Its instances get its hostname and attributes, and are probed there.
    pub(crate) fn follow_agent(&mut self, agent: &AgentId, info: &AgentInfo) {
        for before in self.instances.on_agent(agent).cloned().collect::<Vec<_>>() {
            let needs_probes = before.host != info.hostname && before.runs() && !before.goal_stopped;
            let Some(transition) = self.instances.follow_agent(before, info, self.wall()) else { continue };
            let probed = transition.after.clone().filter(|_| needs_probes);
            self.apply_transition(transition);
            probed.into_iter().for_each(|instance| self.start_probes(&instance));
        }
    }

    /// An instance ended in this way although nobody had asked for that.
    pub(crate) fn restarted(&mut self, instance: &Instance, end: TaskFailure) {
        let id = &instance.app;
        let config = instance.config_version;
        // Those of other configurations are about to be replaced anyway.
        if let Some(spec) = RunSpec::find(&self.view.root, id).filter(|spec| spec.config_version() == config) {
            let restarts = Restarts::with(self.view.restarts.get(id), instance, end, spec.backoff().max);
            self.outbox.put(&Key::Restarts(id.clone()), stored::restarts(&restarts));
            self.view.restarts.insert(id.clone(), restarts);
        }
    }

    /// An agent no longer comes last once a new instance of the release serves there.
    fn note_recovered_agent(&mut self, instance: &Instance) {
        let has_recovered = |restarts: &Restarts| {
            restarts.config_version == instance.config_version && restarts.failed_agents.is_recovery(instance)
        };
        if self.view.restarts.get(&instance.app).is_some_and(has_recovered)
            && let Some(restarts) = self.view.restarts.get_mut(&instance.app)
        {
            restarts.failed_agents.note_recovery(&instance.agent);
            self.outbox.put(&Key::Restarts(instance.app.clone()), stored::restarts(restarts));
        }
    }

    /// Stores which apps wait longer now, or no more. With what made them wait, for it is the same commit.
    pub(crate) fn keep_delays(&mut self) {
        for (app, delay) in self.queue.take_changed_delays() {
            let key = Key::Delay(app);
            match delay {
                Some(delay) => self.outbox.put(&key, stored::delay(&delay)),
                None => self.outbox.remove(&key),
            }
        }
    }

    pub(crate) fn kill(&mut self, kills: Vec<(TaskId, KillPolicy)>) {
        self.outbox.extend(kills.into_iter().map(|(task, policy)| Body::Kill(task, policy)));
    }

    /// An instance is to go.
    pub(crate) fn stop(&mut self, id: &TaskId) {
        self.stop_as(id, KillPolicy::default(), false);
    }

    /// An instance is to go for good: it is not waited for, even if its agent is cut off.
    pub(crate) fn wipe(&mut self, id: &TaskId) {
        self.stop_as(id, KillPolicy::UNDRAINED, true);
        self.end_drain(id);
    }

    /// An instance is to go, and gets no time to be drained, or no more.
    pub(crate) fn stop_undrained(&mut self, id: &TaskId) {
        self.stop_as(id, KillPolicy::UNDRAINED, false);
        self.end_drain(id);
    }

    fn end_drain(&mut self, id: &TaskId) {
        let kills = self.instances.end_drain(id, self.wall());
        self.kill(kills);
    }

    /// What the policy leaves open is as the instance's app says.
    fn stop_as(&mut self, id: &TaskId, policy: KillPolicy, for_good: bool) {
        let Some(instance) = self.instances.get(id).cloned() else { return };
        let spec = self.spec_of(&instance).map(|spec| self.with_present_count(spec));
        let own = rules(spec.as_ref());
        let unreachable = if for_good { UnreachableStrategy::default() } else { own.unreachable };
        let rules = Rules { kill_policy: policy.or(own.kill_policy), unreachable, ..own };
        let transition = self.instances.stop(id, &rules, self.wall());
        self.apply_transition(transition);
    }

    /// An instance with a volume only drains if its app has others, and the app may have been scaled since its launch.
    fn with_present_count(&self, spec: RunSpec) -> RunSpec {
        match (&spec, self.view.root.app(spec.id())) {
            (RunSpec::App(app), Some(present)) if app.is_resident() && app.instances < present.instances => {
                RunSpec::App(Arc::new(AppDefinition { instances: present.instances, ..AppDefinition::clone(app) }))
            }
            _ => spec,
        }
    }

    /// What the app or pod said when an instance was launched from it; none: that version is not kept any more.
    pub(crate) fn spec_of(&self, instance: &Instance) -> Option<RunSpec> {
        self.view.spec_of(instance)
    }
}

/// What a version of an app or pod says about its instances.
pub(crate) fn rules(spec: Option<&RunSpec>) -> Rules<'_> {
    match spec {
        Some(RunSpec::App(app)) => Rules::from(&**app),
        Some(RunSpec::Pod(pod)) => Rules::from(&**pod),
        None => Rules::default(),
    }
}
