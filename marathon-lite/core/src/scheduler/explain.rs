//! How an app does, and why it is not as it is wanted: in plain words with numbers.

use super::View;
use crate::{
    app::{PathId, Timestamp},
    instances::{Instance, Restarts, TaskFailure},
    launch,
    run_spec::RunSpec,
};
use proto_types::{
    TaskState,
    wording::{count, span},
};

/// So many instances are named one by one.
const NAMED_MAX: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// In one line, with the weightiest reason.
    pub summary: String,
    /// Why it is not as it is wanted, the weightiest first; none if it is.
    pub reasons: Vec<String>,
    /// The deployments that change it, and how far they are.
    pub deployments: Vec<String>,
    /// How its number of instances is chosen, and whether they are being moved.
    pub scaling: Vec<String>,
    /// Whether it only lacks instances that autoscaling has added above its minimum.
    pub is_scaling_up: bool,
    /// Whether it is a run-once app that others depend on, and whose runs have not all ended.
    pub is_migrating: bool,
    /// Of an app that runs to its end: how many runs succeeded, and how many failed for the last time.
    pub runs: Option<(u32, u32)>,
    /// How often its instances had to be started again; none: never since its configuration changed.
    pub restarts: Option<Restarts>,
}

impl View {
    /// How an app or pod does; none: there is no such thing.
    #[must_use]
    pub fn explain(&self, id: &PathId, now: Timestamp) -> Option<Explanation> {
        let spec = RunSpec::find(&self.root, id)?;
        let all: Vec<&Instance> = self.instances_of(id).collect();
        let is_held_back = self.releases_of(&spec).is_some_and(|releases| !releases.may_roll_out());
        let wanted = if is_held_back { self.with_kept_count(&spec).instances() } else { spec.instances() };
        let waiting = self.queue.get(id);
        let serving = all.iter().map(|one| u32::from(one.serves())).sum::<u32>();
        let restarts = self.restarts_of(&spec);
        // A failure from before this release says nothing about it.
        // A rollback keeps the earlier release's time, so its deployment says when it began.
        let rollout = self.deployment_of(id).filter(|_| self.is_unfinished(&spec) && self.has_worked(&spec));
        let since = rollout.map_or(spec.config_version(), |deployment| deployment.version);
        let recent = self.failures.get(id).filter(|failure| failure.timestamp >= since);
        let last = restarts.map(|restarts| &restarts.last).into_iter().chain(recent);
        let last = last.max_by_key(|failure| failure.timestamp);
        let failure = last.map(|last| failed(last, now));
        // What is delayed waits because of its last failure.
        let is_delayed = waiting.is_some_and(|item| !item.delay(now).is_zero());
        let cause = failure.clone().filter(|_| is_delayed);
        let volume = self
            .awaited_volume(&spec)
            .map(|problem| format!("{}. {}", problem.title, problem.reason.trim_end_matches('.')));
        let mut reasons: Vec<String> = volume.into_iter().chain(cause).collect();
        reasons
            .extend(self.awaited.get(id).map(|other| format!("waiting until the run-once app {other} has succeeded")));
        reasons.extend(self.awaited_promotion(id));
        let is_held = all.is_empty() && self.awaits_release(&spec);
        reasons.extend(
            is_held.then(|| "it was restored from a backup, and waits for `proffer backup release`".to_owned()),
        );
        reasons.extend(waiting.into_iter().flat_map(|item| launch::explain(item, now)));
        reasons.extend(unhealthy(&all));
        reasons.extend(unproven(&all));
        reasons.extend(starting(&all, now));
        // Once they are replaced, the app runs as it is defined.
        reasons.extend(unreachable(&all).filter(|_| serving < wanted));
        reasons.extend(leaving(&all));
        let runs = self.ended_runs(&spec);
        if let Some((_, failed @ 1..)) = runs {
            reasons.push(format!("{failed} of {} failed permanently", count(wanted.into(), "run")));
        }
        let is_over = runs.is_some() && all.is_empty() && waiting.is_none() && !is_held;
        let restarted = restarts.zip(failure.clone()).map(|(restarts, failure)| {
            let times = times(restarts.count);
            if reasons.contains(&failure) { times } else { format!("{times}; {failure}") }
        });
        let is_loop = self.is_restarting(&spec, now);
        reasons.extend(restarted.clone().filter(|_| is_loop));
        reasons.extend(self.explain_release(&spec));
        let is_well = reasons.is_empty() && (serving >= wanted || is_over);
        if !is_well {
            reasons.extend(failure.filter(|failure| !reasons.iter().any(|reason| reason.contains(failure))));
        }
        let headline = match waiting.map(|item| item.count) {
            _ if wanted == 0 => "it is scaled to 0 instances".to_owned(),
            Some(waiting) if serving + waiting > wanted => {
                let new = count(waiting.into(), "new instance");
                let old = count(serving.into(), "old one");
                format!("{new} {} waiting, while {old} {} in service", is_or_are(waiting), is_or_are(serving))
            }
            Some(_) if wanted == 1 => "its instance is waiting".to_owned(),
            Some(waiting) => format!("{waiting} of {wanted} instances {} waiting", is_or_are(waiting)),
            None if is_over && is_well => "it has completed".to_owned(),
            None if is_over => "it has ended".to_owned(),
            None if is_well && wanted == 1 => "its instance is running".to_owned(),
            None if is_well => format!("all {wanted} instances are running"),
            None if is_loop && serving >= wanted => self.keeps_exiting(&spec, wanted),
            None if wanted == 1 && serving == 0 => "its instance is not in service".to_owned(),
            None => format!("{serving} of {} {} in service", count(wanted.into(), "instance"), is_or_are(serving)),
        };
        let headline = match self.failing_requests(&spec, now) {
            Some(_) => format!("{headline}, but most requests fail"),
            None => headline,
        };
        let summary = match (reasons.first(), restarted) {
            (Some(reason), _) => format!("{headline}: {reason}"),
            (None, Some(restarted)) if !is_over => format!("{headline}; {restarted}"),
            (None, _) => headline,
        };
        let restarts = restarts.cloned();
        Some(Explanation {
            summary,
            reasons,
            deployments: self.explain_deployment(id),
            scaling: self.explain_scaling(id, now),
            is_scaling_up: !is_loop && !is_delayed && self.lacks_only_autoscaled_instances(id, &all, serving),
            is_migrating: self.is_migrating(&spec),
            runs,
            restarts,
        })
    }
}

impl View {
    /// Only the instances of the newest release count for a crash loop. Those of the working one may be fine.
    fn keeps_exiting(&self, spec: &RunSpec, wanted: u32) -> String {
        let its = if self.fallback(spec).is_some() { "its new" } else { "its" };
        if wanted == 1 { format!("{its} instance keeps exiting") } else { format!("{its} instances keep exiting") }
    }

    fn explain_deployment(&self, id: &PathId) -> Vec<String> {
        let Some(deployment) = self.deployment_of(id) else { return Vec::new() };
        let name = &deployment.id;
        let steps = deployment.steps.len();
        let step = (deployment.current_step + 1).min(steps);
        let mut lines = vec![match self.failed_in(deployment) {
            Some(failed) => {
                format!("deployment {name} has failed at {failed}, and stays listed until it is replaced or undone")
            }
            None => format!("deployment {name} is in progress, step {step} of {steps}"),
        }];
        if deployment.pending_removals().any(|removed| removed == id) {
            lines.push(format!("deployment {name} removes it after its earlier steps have succeeded"));
        }
        lines
    }

    fn lacks_only_autoscaled_instances(&self, id: &PathId, all: &[&Instance], serving: u32) -> bool {
        let range = self.root.app(id).and_then(|app| Some(app.autoscale.as_ref()?.min_instances..app.instances));
        range.is_some_and(|range| range.contains(&serving)) && !all.iter().any(|one| one.runs() && is_failing(one))
    }

    fn awaited_promotion(&self, id: &PathId) -> Option<String> {
        let deployment = &self.deployment_of(id).filter(|one| one.awaits_promotion(id))?.id;
        Some(format!("the canary is in service, and waits for `proffer deployment promote {deployment}`"))
    }

    /// Of an app that runs to its end: how many runs succeeded, and how many failed for the last time.
    #[must_use]
    pub fn ended_runs(&self, spec: &RunSpec) -> Option<(u32, u32)> {
        spec.run_once()?;
        let runs = self.runs.get(spec.id()).filter(|runs| runs.config_version == spec.config_version());
        Some(runs.map_or((0, 0), |runs| (runs.succeeded, runs.given_up)))
    }

    /// How often instances of an app or pod had to be started again; none: never since its configuration changed.
    #[must_use]
    pub fn restarts_of(&self, spec: &RunSpec) -> Option<&Restarts> {
        self.restarts.get(spec.id()).filter(|restarts| restarts.config_version == spec.config_version())
    }
}

/// Whether a health check of an instance failed when it counted: not only since it was started.
fn is_failing(one: &Instance) -> bool {
    one.health.iter().any(|check| check.alive == Some(false) && check.consecutive_failures > 0)
}

/// Those whose health checks say that they are unhealthy.
fn unhealthy(all: &[&Instance]) -> Vec<String> {
    let failing: Vec<&&Instance> = all.iter().filter(|one| one.runs() && is_failing(one)).collect();
    let line = |one: &&&Instance| {
        let check = one.health.iter().max_by_key(|check| check.consecutive_failures);
        let (failures, why) = check.map_or((0, None), |check| {
            (check.consecutive_failures, check.last_failure_cause.as_deref().filter(|cause| !cause.is_empty()))
        });
        let why = why.map(|why| format!(", last failure: {why}")).unwrap_or_default();
        format!("{} on {} is unhealthy: {} failed in a row{why}", one.id, one.host, count(failures.into(), "check"))
    };
    let mut lines: Vec<String> = failing.iter().take(NAMED_MAX).map(line).collect();
    if failing.len() > NAMED_MAX {
        lines.push(format!("and {}", count((failing.len() - NAMED_MAX) as u64, "more unhealthy instance")));
    }
    lines
}

/// Those that run, and have yet to show that they are healthy and ready.
fn unproven(all: &[&Instance]) -> Vec<String> {
    let unproven = |one: &&&Instance| one.runs() && !one.goal_stopped && !is_failing(one) && !one.serves();
    let (unready, unknown): (Vec<&&Instance>, Vec<&&Instance>) =
        all.iter().filter(unproven).partition(|one| one.is_healthy(one.health.len()));
    let mut lines = Vec::new();
    if !unknown.is_empty() {
        let failure = |one: &&&Instance| one.health.iter().find_map(|check| check.last_failure_cause.clone());
        let why = unknown.iter().find_map(failure).map(|why| format!(", last failure: {why}")).unwrap_or_default();
        lines.push(format!("{} started but did not pass the health checks yet{why}", unknown.len()));
    }
    if !unready.is_empty() {
        let answer = |one: &&&Instance| one.readiness.last_response.as_ref().map(|(status, ..)| *status);
        let why = unready
            .iter()
            .find_map(answer)
            .map(|status| format!(", last response: status {status}"))
            .unwrap_or_default();
        lines.push(format!("{} started but did not pass the readiness check yet{why}", unready.len()));
    }
    lines
}

fn starting(all: &[&Instance], now: Timestamp) -> Option<String> {
    let starts = |one: &&&Instance| one.condition.is_starting() && !one.goal_stopped;
    let starting: Vec<&&Instance> = all.iter().filter(starts).collect();
    let first = starting.iter().min_by_key(|one| one.staged_at)?;
    let since = span(now.since(first.staged_at));
    Some(format!("{} still starting, the oldest for {since}, on {}", starting.len(), first.host))
}

fn unreachable(all: &[&Instance]) -> Option<String> {
    let cut_off: Vec<&&Instance> = all.iter().filter(|one| one.is_unreachable()).collect();
    let first = cut_off.first()?;
    Some(format!("{} on unreachable agents, such as {}", cut_off.len(), first.host))
}

fn leaving(all: &[&Instance]) -> Option<String> {
    let leaving: Vec<&&Instance> = all.iter().filter(|one| one.is_leaving()).collect();
    let first = leaving.first()?;
    Some(format!("{} waiting for a replacement on draining agents, such as {}", leaving.len(), first.host))
}

const fn is_or_are(number: u32) -> &'static str {
    if number == 1 { "is" } else { "are" }
}

fn times(restarts: u32) -> String {
    if restarts == 1 { "restarted once".to_owned() } else { format!("restarted {restarts} times") }
}

fn failed(failure: &TaskFailure, now: Timestamp) -> String {
    let TaskFailure { task, message, host, state, .. } = failure;
    let what = match state {
        TaskState::Failed => "failed".to_owned(),
        TaskState::Finished => "exited".to_owned(),
        TaskState::Killed => "was killed".to_owned(),
        state => format!("became {}", state.name()),
    };
    let why = if message.is_empty() { String::new() } else { format!(": {message}") };
    format!("{task} {what} {} ago on {host}{why}", span(now.since(failure.timestamp)))
}
