//! Handles status updates and the results of health checks and readiness checks.

use super::transitions::rules;
use crate::{
    app::{PathId, UnreachableStrategy},
    health::{Probe, ProbeResult, ReadinessResponse, probe, readiness_probe},
    instances::{Instance, TaskFailure},
    run_spec::RunSpec,
    scheduler::{Body, Marathon, failover::unconfirmed::Confirmation},
};
use proto_types::{
    Rejection, RejectionKind, TaskId, TaskState, TaskStatus, reconcile::Query, status::Reason, wording::count,
};
use std::time::Duration;

impl Marathon {
    pub(crate) fn on_update(&mut self, status: TaskStatus) {
        if self.instances.of_task(&status.task).is_some() || !(self.spare(&status) || self.await_volume_note(&status)) {
            self.check_image(&status);
            self.take_update(&status);
        }
        // What reconciliation answers has no number, and nobody waits for its acknowledgement.
        if status.sequence != 0 {
            self.outbox.push(Body::Acknowledge(status));
        }
    }

    pub(crate) fn take_update(&mut self, status: &TaskStatus) {
        let instance = self.instances.of_task(&status.task).cloned();
        let spec = instance.as_ref().and_then(|instance| self.spec_of(instance));
        let mut rules = rules(spec.as_ref());
        if instance.as_ref().is_some_and(|instance| self.is_wiped(instance)) {
            rules.unreachable = UnreachableStrategy::default();
        }
        let transition = self.instances.update(status, &rules, self.wall());
        // A task that was given up is expected when its unreachable agent returns.
        let is_expected = status.reason != Some(Reason::Reconciliation) && self.view.restore.restored.is_none();
        if instance.is_none() && !transition.kills.is_empty() && !is_expected {
            self.view.restore.note_killed(&status.task, self.now.wall);
        }
        // An answer to a reconciliation only has the last state, so the task may have run before.
        let is_summary = status.reason == Some(Reason::Reconciliation) && status.state != TaskState::Dropped;
        if let Some(instance) = instance.as_ref().filter(|_| is_summary && transition.is_gone()) {
            self.note_release_on_volume(instance);
        }
        self.apply_transition(transition);
        if let Some(instance) = instance {
            self.confirm(&instance.app, [Confirmation::OfTask(status.task.clone())]);
        }
    }

    pub(crate) fn on_rejected(&mut self, task: &TaskId, rejection: &Rejection) {
        let Some(instance) = self.instances.of_task(task).cloned() else { return };
        if rejection.kind == RejectionKind::OutcomeUnknown {
            self.outbox.push(Body::Reconcile(queries(&instance).collect()));
            return;
        }
        let spec = self.spec_of(&instance);
        let transition = self.instances.rejected(task, rejection, &rules(spec.as_ref()), self.wall());
        self.apply_transition(transition);
    }

    pub(crate) fn on_health(&mut self, id: &TaskId, index: usize, result: &ProbeResult) {
        let Some(RunSpec::App(app)) = self.instances.get(id).cloned().and_then(|instance| self.spec_of(&instance))
        else {
            return;
        };
        self.confirm(&app.id, [Confirmation::OfCheck(id.clone(), index)]);
        let Some(mut check) = app.health_checks.get(index).cloned() else { return };
        // The backup's check may not fit that release, and nothing could start in its place.
        if self.instances.get(id).is_some_and(|instance| self.runs_later_release(instance)) {
            check.max_consecutive_failures = 0;
        }
        let transition = self.instances.checked(id, index, &check, app.kill_grace, result, self.wall());
        let condemned = transition.after.clone().filter(|after| after.goal_stopped && !transition.kills.is_empty());
        // After a restore, the task may have been stopped on purpose long ago. That is no failure of its app.
        let failed = condemned.filter(|_| !self.unconfirmed.has_task(&app.id, id));
        self.apply_transition(transition);
        if let Some(instance) = failed {
            self.run_failed(&instance);
            let health = instance.health.get(index).cloned().unwrap_or_default();
            let end = TaskFailure {
                task: id.clone(),
                state: TaskState::Killed,
                message: format!(
                    "killed because its health check failed {} in a row, last failure: {}",
                    count(health.consecutive_failures.into(), "time"),
                    health.last_failure_cause.unwrap_or_default()
                ),
                host: instance.host.clone(),
                agent: Some(instance.agent.clone()),
                timestamp: self.wall(),
                version: instance.version,
            };
            self.restarted(&instance, end);
        }
    }

    pub(crate) fn on_readiness(&mut self, id: &TaskId, response: ReadinessResponse) {
        let Some(RunSpec::App(app)) = self.instances.get(id).cloned().and_then(|instance| self.spec_of(&instance))
        else {
            return;
        };
        let Some(check) = app.readiness_checks.first() else { return };
        let transition = self.instances.answered(id, check, response);
        let became_ready = transition.before.as_ref().is_some_and(|before| !before.readiness.ready)
            && transition.after.as_ref().is_some_and(|after| after.readiness.ready);
        let after = transition.after.clone().filter(|_| became_ready);
        self.apply_transition(transition);
        if let Some(instance) = after {
            // There is one stop for all checks, and those of its health go on.
            self.outbox.push(Body::StopProbes(id.clone()));
            self.start_probes(&instance);
        }
    }

    /// What an instance that runs is asked about its health, by the index of the check; the others are its executor's. It is
    /// first asked so long after its start, which may be over.
    pub(crate) fn health_probes(&self, instance: &Instance) -> Vec<(usize, Probe)> {
        let Some(RunSpec::App(app)) = self.spec_of(instance) else { return Vec::new() };
        let runs_for = instance.started_at.map_or(Duration::ZERO, |started| self.wall().since(started));
        let due = |probe: Probe| Probe { first_after: probe.first_after.saturating_sub(runs_for), ..probe };
        let checks = app.health_checks.iter().enumerate();
        checks.filter_map(|(index, check)| Some((index, due(probe(&app, check, instance).ok()??)))).collect()
    }

    /// Notes confirmations. After the last one of an app or pod, this leader may kill its instances.
    pub(crate) fn confirm(&mut self, id: &PathId, confirmations: impl IntoIterator<Item = Confirmation>) {
        if self.unconfirmed.receive(id, confirmations) {
            self.dirty.insert(id.clone());
        }
    }

    /// Has an instance that runs asked, with all its checks that are not its executor's.
    pub(crate) fn start_probes(&mut self, instance: &Instance) {
        for (index, probe) in self.health_probes(instance) {
            self.outbox.push(Body::StartHealthProbe(instance.id.clone(), index, probe));
        }
        if !instance.readiness.ready
            && let Some(RunSpec::App(app)) = self.spec_of(instance)
            && let Some(check) = app.readiness_checks.first()
            && let Ok(probe) = readiness_probe(&app, check, instance)
        {
            self.outbox.push(Body::StartReadinessProbe(instance.id.clone(), probe));
        }
    }
}

/// The questions about an instance.
pub(crate) fn queries(instance: &Instance) -> impl Iterator<Item = Query> + use<'_> {
    instance.tasks().map(|task| Query { task: task.clone(), agent: Some(instance.agent.clone()) })
}
