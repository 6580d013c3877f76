//! Apps and pods whose instances find no place, are dropped or stay unhealthy.

use super::{excerpt, sentence, wall, why};
use crate::{
    app::{PathId, Timestamp},
    instances::{CheckHealth, Instance, Restarts, TaskFailure},
    launch::{self, QueueItem},
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{
    TaskState,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    wording::count,
};
use std::time::Duration;

/// Instances that find no place for this long are a problem.
const UNPLACED_AFTER: Duration = Duration::from_secs(10);

/// Launches that are dropped for this long are a problem.
const DROPPED_AFTER: Duration = Duration::from_secs(10);

/// Instances that are unhealthy for this long are a problem.
const UNHEALTHY_AFTER: Duration = Duration::from_secs(30);

/// The most instances among the subjects of a problem.
const NAMED_MAX: usize = 3;

impl View {
    /// The instances of an app or pod that have found no place for too long, and since when.
    pub(super) fn without_place(&self, id: &PathId, now: Timestamp) -> Option<(&QueueItem, Timestamp)> {
        let item = self.queue.get(id)?;
        let since = item.last_used_at.map_or(item.since, |used| used.max(item.since));
        // A launch delay may have ended a moment ago, and then no offer has been tried yet.
        let may_be_delayed = |restarts: &Restarts| {
            now.since(restarts.last.timestamp) < item.spec.backoff().max.saturating_add(UNPLACED_AFTER)
        };
        let is_untried = item.last_unused_at.is_none_or(|unused| unused < since) && item.blocked.is_none();
        let is_delayed =
            item.delayed_until.is_some() || is_untried && self.restarts_of(&item.spec).is_some_and(may_be_delayed);
        (!is_delayed && now.since(since) >= UNPLACED_AFTER).then_some((&**item, since))
    }

    pub(super) fn unplaced(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let (item, since) = self.without_place(spec.id(), now)?;
        let title = format!("{} cannot start {}", spec.id(), count(item.count.into(), "instance"));
        let mut problem = self.lacking(spec, since, title, &sentence(&wait_reason(item, now)));
        problem.subjects.extend(self.lost_agent(spec.id()));
        Some(problem)
    }

    /// Agents refuse the launches, for example during the export of a volume. That is no crash loop, because nothing ran.
    pub(super) fn dropped(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let id = spec.id();
        let last = self.last_end(id).filter(|last| last.state == TaskState::Dropped)?;
        let since = self.dropped_since.get(id).copied().unwrap_or(last.timestamp).max(spec.version());
        let until = match self.queue.get(id) {
            Some(item) if item.delayed_until.is_some() => now,
            // The next attempt is under way, and may succeed.
            Some(_) if self.without_place(id, now).is_none() => last.timestamp,
            None if self.instances_of(id).any(|one| one.is_wanted() && one.started_at.is_none()) => last.timestamp,
            _ => return None,
        };
        (until.since(since) >= DROPPED_AFTER).then(|| {
            let cause = format!("The last launch on {} was dropped: “{}”.", last.host, excerpt(&last.message));
            self.lacking(spec, since, format!("Launches of {id} are dropped"), &cause)
        })
    }

    /// The latest unexpected end of an instance.
    fn last_end(&self, id: &PathId) -> Option<&TaskFailure> {
        let ends = self.restarts.get(id).map(|restarts| &restarts.last).into_iter().chain(self.failures.get(id));
        ends.max_by_key(|last| last.timestamp)
    }

    /// The agent whose loss may be the app's latest failure, unless the app has changed since.
    pub(super) fn lost_agent(&self, id: &PathId) -> Option<Subject> {
        // Health checks often notice a dead machine before the master does.
        let is_loss = |last: &&TaskFailure| matches!(last.state, TaskState::Unreachable | TaskState::Killed);
        let last = self.last_end(id).filter(is_loss)?;
        let agent = last.agent.as_ref()?;
        (last.timestamp >= RunSpec::find(&self.root, id)?.version()).then(|| Subject::agent(agent, &last.host))
    }

    pub(super) fn unhealthy(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let failing: Vec<_> =
            self.instances_of(spec.id()).filter_map(|one| Some((one, health_failure(one, now)?))).collect();
        let &(first, (check, since)) = failing.iter().min_by_key(|(_, (_, since))| *since)?;
        let cause = check.last_failure_cause.as_deref().filter(|cause| !cause.is_empty());
        let cause = cause.map(|cause| format!(": “{}”", excerpt(cause))).unwrap_or_default();
        let failures = count(check.consecutive_failures.into(), "health check");
        let title = format!("{} has {}", spec.id(), count(failing.len() as u64, "unhealthy instance"));
        let mut problem =
            self.lacking(spec, since, title, &format!("On {}, {failures} failed in a row{cause}.", first.host));
        let tasks = failing.iter().flat_map(|(one, _)| one.tasks()).take(NAMED_MAX);
        problem.subjects.extend(tasks.map(|task| self.subject(SubjectKind::Task, task)));
        let is_one_agent = failing.iter().all(|(one, _)| one.agent == first.agent);
        problem.subjects.extend(is_one_agent.then(|| Subject::agent(&first.agent, &first.host)));
        Some(problem)
    }

    /// Failed checks do not count during their grace period, but an app without any serving instance is down.
    pub(super) fn never_healthy(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let id = spec.id();
        if self.instances_of(id).any(Instance::serves) {
            return None;
        }
        let first = self.instances_of(id).find(|instance| self.fails_first_checks(instance, now))?;
        let cause = first.health.iter().find_map(|check| check.last_failure_cause.as_deref());
        let cause = cause.map(|cause| format!(": “{}”", excerpt(cause))).unwrap_or_default();
        let cause = format!("On {}, its instance has not passed its checks since its start{cause}.", first.host);
        Some(self.lacking(spec, first.started_at?, format!("{id} does not get healthy"), &cause))
    }

    /// Without a deployment, nothing else shows that an app waits for its migration.
    pub(super) fn awaited_migration(&self, spec: &RunSpec) -> Option<Problem> {
        let id = spec.id();
        let migration = self.awaited.get(id).filter(|_| spec.instances() > 0 && self.deployment_of(id).is_none())?;
        let cause = format!("Its release starts when the run-once app {migration} has succeeded.");
        Some(self.lacking(spec, spec.version(), format!("{id} waits for {migration}"), &cause))
    }

    /// Whether the checks of an instance have only failed, for a while or after those of the instance before it.
    pub(super) fn fails_first_checks(&self, instance: &Instance, now: Timestamp) -> bool {
        let has_failed = instance.health.iter().any(|check| check.last_failure_cause.is_some())
            || instance.readiness.last_response.is_some();
        let has_run = instance.started_at.is_some_and(|started| now.since(started) >= UNHEALTHY_AFTER);
        let restarts = self.restarts.get(&instance.app).filter(|own| own.config_version == instance.config_version);
        let follows_kill = restarts.is_some_and(|own| own.last.state == TaskState::Killed && own.streak.is_some());
        has_failed && (has_run || follows_kill) && instance.has_yet_to_serve()
    }

    /// The problem of an app or pod with too few serving instances.
    fn lacking(&self, spec: &RunSpec, since: Timestamp, title: String, cause: &str) -> Problem {
        let serving = self.instances_of(spec.id()).filter(|one| one.serves()).count();
        Problem {
            kind: ProblemKind::AppWaiting,
            severity: if serving == 0 { Severity::Critical } else { Severity::Warning },
            since: wall(since),
            subjects: vec![self.subject(SubjectKind::App, spec.id())],
            title,
            reason: format!("{cause} Instances in service: {serving} of {}.", spec.instances()),
            remedy: why(spec),
        }
    }
}

/// The weightiest reason why instances find no place. It has no running times, so that the problem does not change
/// every second.
pub(super) fn wait_reason(item: &QueueItem, now: Timestamp) -> String {
    let has_reason = item.processed > 0 || item.blocked.is_some();
    let reason = has_reason.then(|| launch::explain(item, now).into_iter().next()).flatten();
    reason
        .unwrap_or_else(|| "the master offers nothing: the agents are full or broken, or a quota is used up".to_owned())
}

/// The check that has failed for too long, and the time when the instance was last known to be well.
fn health_failure(instance: &Instance, now: Timestamp) -> Option<(&CheckHealth, Timestamp)> {
    let fails = |check: &&CheckHealth| check.alive == Some(false) && check.consecutive_failures > 0;
    let check = instance.health.iter().find(fails).filter(|_| instance.runs() && !instance.goal_stopped)?;
    let since = check.last_success.or(instance.started_at)?;
    // With a long interval between checks, the last success is already old at the first failure.
    let failing_since = if check.consecutive_failures > 1 { since } else { check.last_failure.unwrap_or(since) };
    (now.since(failing_since) >= UNHEALTHY_AFTER).then_some((check, since))
}
