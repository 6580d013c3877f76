//! Schedules health checks, and turns their results into status updates and kills.

use crate::{
    Effect, Executor,
    status_updates::running,
    task::{KillReason, Phase},
};
use proto_types::{KillPolicy, TaskId, health::HealthCheck, status::Reason, time::Monotonic};
use std::sync::Arc;

#[derive(Debug)]
pub(crate) struct Health {
    started: Monotonic,
    next: Monotonic,
    is_probing: bool,
    failures: u32,
    /// The health that was last reported, if any.
    healthy: Option<bool>,
    /// Whether failures count. They do once the task has been healthy, or its grace period has passed.
    has_started: bool,
}

#[derive(Debug, PartialEq, Eq)]
struct Change {
    /// The task's health, if it differs from the last report.
    new_health: Option<bool>,
    /// Whether the check has failed too often in a row, so that the task must be killed.
    fatal: bool,
}

impl Health {
    pub(crate) fn new(check: &HealthCheck, now: Monotonic) -> Self {
        Self {
            started: now,
            next: now + check.delay,
            is_probing: false,
            failures: 0,
            healthy: None,
            has_started: false,
        }
    }

    pub(crate) fn next_probe(&self) -> Option<Monotonic> {
        (!self.is_probing).then_some(self.next)
    }

    pub(crate) fn healthy(&self) -> Option<bool> {
        self.healthy
    }

    fn on_result(&mut self, check: &HealthCheck, healthy: bool, now: Monotonic) -> Change {
        self.is_probing = false;
        self.has_started |= healthy || now >= self.started + check.grace_period;
        if !self.has_started {
            return Change { new_health: None, fatal: false };
        }
        self.failures = if healthy { 0 } else { self.failures + 1 };
        let new_health = (self.healthy != Some(healthy)).then_some(healthy);
        self.healthy = Some(healthy);
        Change { new_health, fatal: check.consecutive_failures > 0 && self.failures >= check.consecutive_failures }
    }
}

impl Executor {
    pub(crate) fn probe_if_due(&mut self, id: &TaskId) {
        let now = self.now.monotonic;
        let Some(task) = self.tasks.get_mut(id).filter(|task| task.kill.is_none()) else { return };
        let Some(check) = &task.launch.task.health_check else { return };
        let Phase::Running { container, health: Some(health) } = &mut task.phase else { return };
        if health.next_probe().is_none_or(|due| due > now) {
            return;
        }
        health.is_probing = true;
        health.next = now + check.interval;
        self.effects.push(Effect::Probe(Arc::clone(&task.launch), container.clone()));
    }

    pub(crate) fn on_probed(&mut self, id: &TaskId, result: Result<(), String>) {
        let now = self.now.monotonic;
        let Some(task) = self.tasks.get_mut(id) else { return };
        let Some(check) = task.launch.task.health_check.clone() else { return };
        let Phase::Running { health: Some(health), .. } = &mut task.phase else { return };
        let change = health.on_result(&check, result.is_ok(), now);
        if task.kill.is_some() {
            return;
        }
        if let Some(healthy) = change.new_health {
            let message = match &result {
                Ok(()) => String::new(),
                Err(answer) => format!("unhealthy: {answer}"),
            };
            let mut status = running(task, self.now.wall).because(Reason::TaskHealthCheckStatusUpdated, message);
            status.healthy = Some(healthy);
            self.report(id, status);
        }
        if let (true, Err(answer)) = (change.fatal, result) {
            self.kill_task(id, KillReason::Unhealthy(answer), KillPolicy::UNDRAINED);
        }
    }
}
