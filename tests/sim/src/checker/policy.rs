//! The invariants of the batch framework's policy. The checker counts with its own copy of the policy.

use super::{Checker, invariants::Invariant};
use batch_api::{
    JobId, RankId,
    policy::{Limits, Policy},
};
use batch_core::{Job, View};
use proto_types::{ResourceName, TaskId, TaskInfo};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A job starves if more later jobs than this start before it without a higher priority.
const OVERTAKERS_MAX: usize = 60;

/// For this long after its submission, smaller jobs may pass a job that a limit holds, in milliseconds.
const PASSING_MS: u64 = 600_000;

/// What runs under the policy, as far as the batch framework has been told.
#[derive(Debug, Default)]
pub(super) struct PolicyHistory {
    /// None in a world without a policy.
    policy: Option<Policy>,
    /// Whether only the batch framework decides when a job starts.
    is_alone: bool,
    running: BTreeMap<TaskId, Launched>,
    /// The tasks that were reported as ended or unreachable. A new leader may hear that before an old one launches them.
    ended: BTreeSet<TaskId>,
    /// The later jobs that have started since a job's last start.
    overtakers: BTreeMap<JobId, BTreeSet<JobId>>,
}

#[derive(Debug)]
struct Launched {
    job: Arc<Job>,
    /// The task whose resources it uses: itself, or the first of its chain.
    holder: RankId,
    cpus_milli: u64,
}

/// The jobs that a limit counts together.
#[derive(Debug, PartialEq)]
struct Group<'a> {
    kind: &'static str,
    name: &'a str,
    user: Option<&'a str>,
    limits: Limits,
}

/// All groups that a job belongs to.
fn groups<'a>(policy: &'a Policy, job: &'a Job) -> Vec<Group<'a>> {
    let mut groups = vec![Group { kind: "user", name: &job.user, user: None, limits: policy.user_limits(&job.user) }];
    let mut add = |kind, name, limits, per_user| {
        groups.push(Group { kind, name, user: None, limits });
        groups.push(Group { kind, name, user: Some(&job.user), limits: per_user });
    };
    if let Some((name, partition)) = job.spec.partition().and_then(|name| policy.partitions.get_key_value(name)) {
        add("partition", name.as_str(), partition.limits, partition.per_user);
    }
    if let Some((name, qos)) = job.spec.qos().and_then(|name| policy.qos.get_key_value(name)) {
        add("QOS", name.as_str(), qos.limits, qos.per_user);
    }
    for name in job.spec.account().into_iter().flat_map(|account| policy.ancestors(account)) {
        if let Some(account) = policy.accounts.get(name) {
            add("account", name, account.limits, account.per_user);
        }
    }
    groups
}

/// The priority of a job's partition, and that of its QOS.
fn priority(policy: &Policy, job: &Job) -> (i32, i32) {
    let partition = job.spec.partition().and_then(|name| policy.partitions.get(name));
    let qos = job.spec.qos().and_then(|name| policy.qos.get(name));
    (partition.map_or(0, |partition| partition.priority), qos.map_or(0, |qos| qos.priority))
}

impl PolicyHistory {
    pub(super) fn task_ended(&mut self, task: &TaskId) {
        if self.policy.is_some() {
            self.running.remove(task);
            self.ended.insert(task.clone());
        }
    }

    /// A restored store does not know what was launched since the backup.
    pub(super) fn restored(&mut self) {
        self.running.clear();
        self.overtakers.clear();
    }

    /// The first limit of this job that the running tasks exceed, together with `further` elements of it.
    fn exceeded(&self, job: &Job, further: u32) -> Option<String> {
        let policy = self.policy.as_ref()?;
        let tasks =
            self.running.values().map(|task| ((task.holder.element, task.holder.attempt, task.holder.rank), task));
        let tasks: BTreeMap<_, &Launched> = tasks.collect();
        let elements: BTreeMap<_, &Job> =
            tasks.iter().map(|((element, attempt, _), task)| ((*element, *attempt), &*task.job)).collect();
        for group in groups(policy, job) {
            let is_member = |job: &Job| groups(policy, job).contains(&group);
            let jobs = elements.values().filter(|job| is_member(job)).count() as u32 + further;
            let milli: u64 = tasks.values().filter(|task| is_member(&task.job)).map(|task| task.cpus_milli).sum();
            let milli = milli + u64::from(further * job.spec.tasks()) * (1000.0 * job.spec.cpus) as u64;
            let Limits { running_jobs, cpus, .. } = group.limits;
            if running_jobs.is_some_and(|most| jobs > most) || cpus.is_some_and(|most| milli > 1000 * u64::from(most)) {
                return Some(format!("{jobs} jobs with {} CPUs run in {group:?}", milli as f64 / 1000.0));
            }
        }
        policy.licenses.iter().find_map(|(name, total)| {
            let used: u32 = elements.values().filter_map(|job| job.spec.licenses.get(name)).sum();
            let used = used + further * job.spec.licenses.get(name).copied().unwrap_or(0);
            (used > *total).then(|| format!("{used} of {total} licences {name} are in use"))
        })
    }

    /// Notes that a job starts, and returns an earlier one that too many have overtaken.
    fn starved_by(&mut self, job: &Job, view: &View) -> Option<String> {
        let policy = self.policy.as_ref().filter(|_| self.is_alone)?;
        self.overtakers.remove(&job.id);
        let waits = |other: &&Job| other.id < job.id && other.tally.active == 0 && !other.ready.is_empty();
        let may_be_passed = |other: &&Job| {
            let is_new = job.submitted_ms < other.submitted_ms + PASSING_MS;
            priority(policy, other) < priority(policy, job) || is_new && self.exceeded(other, 1).is_some()
        };
        let overtaken: Vec<&Job> = view.unended().filter(waits).filter(|other| !may_be_passed(other)).collect();
        overtaken.into_iter().find_map(|other| {
            let overtakers = self.overtakers.entry(other.id).or_default();
            overtakers.insert(job.id);
            let count = overtakers.len();
            (count > OVERTAKERS_MAX).then(|| format!("{count} later jobs have started before {}", other.spec.name))
        })
    }
}

impl Checker {
    /// An operator applies a policy. With `is_alone`, no other framework and no fault takes agents from the jobs.
    pub fn policy_applied(&mut self, policy: Policy, is_alone: bool) {
        self.policy.policy = Some(policy);
        self.policy.is_alone = is_alone;
    }

    /// The batch framework has accepted a job, which the view already shows.
    pub fn job_admitted(&mut self, id: JobId, view: &View) {
        let Some((policy, job)) = self.policy.policy.as_ref().zip(view.jobs.get(&id)) else { return };
        let exceeded = groups(policy, job).into_iter().find_map(|group| {
            let most = group.limits.waiting_jobs?;
            let members = view.unended().filter(|other| groups(policy, other).contains(&group));
            let waiting: u32 = members.map(|other| other.tally.waiting()).sum();
            (waiting > most).then(|| format!("with job {id}, {waiting} jobs wait in {group:?}"))
        });
        if let Some(detail) = exceeded {
            self.violate(Invariant::NoLimitOfThePolicyIsExceeded, detail);
        }
    }

    pub(super) fn launch_under_policy(&mut self, task: &TaskInfo, view: &View) {
        let head = task.successor_of().and_then(|head| TaskId::new(head).ok());
        let Some(holder) = RankId::of(head.as_ref().unwrap_or(&task.id)) else { return };
        let Some(job) = view.jobs.get(&holder.element.job) else { return };
        if self.policy.policy.is_none() || self.policy.ended.contains(&task.id) {
            return;
        }
        if let Some(detail) = self.policy.starved_by(job, view) {
            self.violate(Invariant::NoJobStarves, detail);
        }
        let cpus_milli = task.resources.scalar(&ResourceName::Cpus).milli();
        self.policy.running.insert(task.id.clone(), Launched { job: Arc::clone(job), holder, cpus_milli });
        if let Some(why) = self.policy.exceeded(job, 0) {
            self.violate(Invariant::NoLimitOfThePolicyIsExceeded, format!("with {}, {why}", task.id));
        }
    }
}
