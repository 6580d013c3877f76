//! Applies the results of health checks and readiness checks to instances.

use super::update::health_change;
use crate::{
    app::{HealthCheck, ReadinessCheck, Timestamp},
    events::{Event, failed_health_check, health_status_changed, unhealthy_instance_kill},
    health::{
        Evaluation, Outcome, ProbeResult, ReadinessResponse, Subject, evaluate, evaluate_readiness, evaluate_reported,
    },
    instances::{Instance, Instances, OomKill, Rules, Transition, TransitionKind},
};
use proto_types::{KillPolicy, TaskId, TaskStatus};
use std::{sync::Arc, time::Duration};

impl Instances {
    /// A health check that the scheduler makes was answered; `check` is the one with that index in the version that the
    /// instance was launched from. Where it failed too often the instance is killed.
    pub fn checked(
        &mut self,
        id: &TaskId,
        index: usize,
        check: &HealthCheck,
        grace: Option<Duration>,
        result: &ProbeResult,
        now: Timestamp,
    ) -> Transition {
        let Some(before) = self.get(id).filter(|one| index < one.health.len()).map(Arc::clone) else {
            return Transition::nothing(id, TransitionKind::Unchanged);
        };
        let subject = Subject { condition: before.condition, started_at: before.started_at };
        let result = match result {
            ProbeResult::Failed(answer) => &ProbeResult::Failed(cause_of_failure(&before, id, index, answer)),
            other => other,
        };
        let evaluation = evaluate(check, &before.health[index], subject, now, result);
        let mut after = Instance::clone(&before);
        let killed =
            evaluation.outcomes.iter().any(|outcome| matches!(outcome, Outcome::Kill(_))) && !before.goal_stopped;
        let mut events = apply_status(&mut after, index, evaluation, Some(check), now);
        if after == *before {
            return Transition::nothing(id, TransitionKind::Unchanged);
        }
        events.extend(health_change(&before, &after, now));
        after.goal_stopped |= killed;
        let mut transition = self.replace(before, after, events);
        if let Some(after) = transition.after.as_ref().filter(|_| killed) {
            transition.kills = self.kills.begin(after, KillPolicy { grace, ..KillPolicy::UNDRAINED }, now);
        }
        transition
    }

    /// A readiness check was answered.
    pub fn answered(&mut self, id: &TaskId, check: &ReadinessCheck, response: ReadinessResponse) -> Transition {
        let Some(before) = self.get(id).map(Arc::clone) else {
            return Transition::nothing(id, TransitionKind::Unchanged);
        };
        let readiness = evaluate_readiness(check, &before.readiness, response);
        if readiness == before.readiness {
            return Transition::nothing(id, TransitionKind::Unchanged);
        }
        let after = Instance { readiness, ..Instance::clone(&before) };
        self.replace(before, after, Vec::new())
    }
}

/// Takes in what an executor says of the check that it makes. Who says nothing of it takes nothing back.
pub(crate) fn apply_reported_health(
    instance: &mut Instance,
    rules: &Rules<'_>,
    status: &TaskStatus,
    at: Timestamp,
    now: Timestamp,
) -> Vec<Event> {
    let Some(healthy) = status.healthy else { return Vec::new() };
    let Some(index) = rules.reported_check(instance, &status.task) else { return Vec::new() };
    // An instance whose version is not kept any more may have had others.
    let Some(before) = instance.health.get(index) else { return Vec::new() };
    let evaluation =
        evaluate_reported(before, healthy, at, &cause_of_failure(instance, &status.task, index, &status.message));
    apply_status(instance, index, evaluation, rules.health_checks.get(index), now)
}

/// The answer to a failed check of a task, with the kill for lack of memory if the check has not passed since then.
fn cause_of_failure(instance: &Instance, task: &TaskId, index: usize, answer: &str) -> String {
    let last_success = instance.health[index].last_success;
    let is_cause = |kill: &&OomKill| kill.task == *task && last_success.is_none_or(|success| success <= kill.at);
    // The executor's report of the kill may itself be the answer.
    match instance.oom_kill.as_ref().filter(is_cause).filter(|kill| kill.message != answer) {
        Some(kill) => format!("{}; the check says: {answer}", kill.message),
        None => answer.to_owned(),
    }
}

/// Takes a judgement in, and tells what there is to tell of it.
fn apply_status(
    instance: &mut Instance,
    index: usize,
    evaluation: Evaluation,
    check: Option<&HealthCheck>,
    now: Timestamp,
) -> Vec<Event> {
    let was_alive = instance.health[index].alive == Some(true);
    instance.health[index] = evaluation.health;
    let one = &*instance;
    let event = |outcome: &Outcome| match outcome {
        // The event is of Marathon's apps; a pod's checks are described otherwise.
        Outcome::Failed => check.map(|check| failed_health_check(now, one, check)),
        Outcome::Alive => Some(health_status_changed(now, one, true)),
        // To Marathon's subscribers who has not spoken yet is not alive: a first failure is no change.
        Outcome::Dead => was_alive.then(|| health_status_changed(now, one, false)),
        Outcome::Kill(reason) => (!one.goal_stopped).then(|| unhealthy_instance_kill(now, one, reason)),
    };
    evaluation.outcomes.iter().filter_map(event).collect()
}
