//! A user who submits, holds, cancels and requeues jobs, applies the policy, and releases the queue after a restore.

use super::policy::{self, WIDE_CPUS};
use crate::{
    agents::executors::PLAN_VARIABLE,
    kernel::{Event, rng::SeededRng},
    world::World,
};
use batch_api::{ANONYMOUS, JobId, Spec, policy::PolicyChange};
use batch_core::{Command, RequestId};

/// The user submits nothing while so many jobs have not ended.
const UNENDED_MAX: usize = 12;

impl World {
    pub(crate) fn on_job_user_acts(&mut self) {
        self.plan_request(Event::JobUserActs);
        let Some((_, view)) = self.batch() else { return };
        let unended: Vec<JobId> = view.unended().map(|job| job.id).collect();
        let is_held = view.restore.is_held();
        let lacks_policy = self.settings.job_policy && view.policy.is_empty();
        // A second wide job would take a place of the small ones, which must keep coming.
        let may_be_wide = view.unended().all(|job| job.spec.cpus < WIDE_CPUS);
        let held = view.unended().find(|job| job.spec.held).map(|job| job.id);
        let request = self.next_request();
        let rng = &mut self.kernel.rngs.users;
        let command = match (rng.pick(&unended).copied(), rng.below(10)) {
            _ if is_held => {
                self.kernel.note(format_args!("request {request}: release the queue"));
                Command::ReleaseQueue
            }
            _ if let Some(job) = held.filter(|_| self.faults_over || rng.once_in(3)) => {
                self.kernel.note(format_args!("request {request}: release job {job}"));
                Command::Release(job)
            }
            _ if self.faults_over => return,
            _ if lacks_policy => {
                self.kernel.note(format_args!("request {request}: apply the policy"));
                let policy = policy::policy(self.settings.seed);
                self.checker.policy_applied(policy.clone(), self.settings.jobs_have_the_agents());
                Command::ApplyPolicy(Box::new(PolicyChange { policy, ..PolicyChange::default() }))
            }
            // Under a policy, most jobs are left alone, so that a job that starves is not cancelled first.
            (Some(job), 0 | 1) if self.settings.job_policy && !job.0.is_multiple_of(4) => return,
            (Some(job), 0) => {
                self.kernel.note(format_args!("request {request}: cancel job {job}"));
                Command::Cancel { job, elements: None }
            }
            (Some(job), 1) => {
                self.kernel.note(format_args!("request {request}: requeue job {job}"));
                Command::Requeue { job, elements: None }
            }
            // A hold would look like starvation under a policy.
            (Some(job), 2) if !self.settings.job_policy => {
                self.kernel.note(format_args!("request {request}: hold job {job}"));
                Command::Hold(job)
            }
            _ if unended.len() >= UNENDED_MAX => return,
            (other, _) => {
                let (user, spec) = if self.settings.job_policy {
                    policy::random_job(request, may_be_wide, rng)
                } else {
                    (ANONYMOUS.to_owned(), random_job(request, other, rng))
                };
                self.kernel.note(format_args!("request {request}: submit {}", spec.name));
                Command::Submit { user, spec: Box::new(spec) }
            }
        };
        self.checker.job_requested(RequestId(request), &command);
        self.ask_batch(RequestId(request), command);
    }
}

/// Some jobs fail, and some wait for the job `other`.
fn random_job(request: u64, other: Option<JobId>, rng: &mut SeededRng) -> Spec {
    let spec = if rng.once_in(3) { random_script(request, rng) } else { random_command(request, rng) };
    let condition = if rng.once_in(2) { "afterok" } else { "afterany" };
    let dependency = other.filter(|_| rng.once_in(4)).and_then(|job| format!("{condition}:{job}").parse().ok());
    Spec { dependency: dependency.unwrap_or_default(), retries: rng.below(2) as u32, retry_delay_seconds: 2, ..spec }
}

/// A job of `sbatch` with a step on each of its agents. An outage outlasts its time limit.
fn random_script(request: u64, rng: &mut SeededRng) -> Spec {
    let nodes = if rng.once_in(4) { 1 } else { 2 };
    let plan = format!("run {} {}", 1 + rng.below(22_000), u8::from(rng.once_in(8)));
    Spec {
        name: format!("script-{request}"),
        script: Some("#!/bin/sh".into()),
        slurm: Some(Default::default()),
        environment: [(PLAN_VARIABLE.to_owned(), plan)].into(),
        cpus: 1.0,
        mem: 64.0,
        tasks: Some(nodes),
        nodes: Some(nodes),
        time_limit_seconds: Some(20),
        ..Spec::default()
    }
}

/// An array, a gang or a single task.
fn random_command(request: u64, rng: &mut SeededRng) -> Spec {
    // Arrays of very short tasks get successors.
    let (kind, elements, tasks, longest_ms) = match rng.below(6) {
        0 => ("short", 10 + rng.below(30), 1, 50),
        1..=2 => ("array", 2 + rng.below(4), 1, 20_000),
        3 => ("gang", 1, 2 + rng.below(2) as u32, 20_000),
        _ => ("single", 1, 1, 60_000),
    };
    let plan = format!("run {} {}", 1 + rng.below(longest_ms), u8::from(rng.once_in(8)));
    Spec {
        name: format!("{kind}-{request}"),
        command: vec!["work".to_owned()],
        environment: [(PLAN_VARIABLE.to_owned(), plan)].into(),
        cpus: if kind == "short" { 3.0 } else { 0.5 },
        mem: 64.0,
        tasks: Some(tasks),
        array: (elements > 1).then(|| format!("0-{}", elements - 1)).and_then(|text| text.parse().ok()),
        time_limit_seconds: rng.once_in(2).then_some(120),
        ..Spec::default()
    }
}
