//! Explains which part of the policy holds a job, with numbers and with Slurm's code.

use super::pending_reason::span_ms;
use crate::{
    Job, View,
    policy::admit::missing_account,
    scheduler::{
        counts::Shortage,
        eligible::{last_start_ms, own_reservation, reservations_in_the_way},
        enqueue::level_of,
        limits::{Counter, Measure, Need, Scope, exceeded_time, running_needs},
        size::Size,
    },
};
use batch_api::{
    Spec,
    listing::Reason,
    policy::{NORMAL_QOS, PartitionState, Policy, Time},
};
use proto_types::{Scalar, wording::count};
use std::fmt;

impl View {
    /// What in the policy keeps a job's next element from starting now, in all its partitions. The reason is that of the
    /// first one.
    #[must_use]
    pub fn held_by_policy(&self, job: &Job, now_ms: u64) -> Option<(Reason, String)> {
        let spec = job.next_spec();
        let policy = &self.policy;
        let in_partition = |partition: Option<&str>| {
            obstacle(policy, &job.user, &spec, partition, now_ms).or_else(|| {
                let needs = running_needs(policy, &job.user, &spec, partition, || self.expected_size(&spec));
                let level = level_of(policy, &spec, partition);
                let shortage = self.counts.shortage(job.id, level, &needs);
                let shortage = shortage.or_else(|| self.counts.shortage_if_placed(job.id, level))?;
                let (reason, why) = shortage.explain();
                Some(match self.counts.of_other_work(&shortage.need.counter) {
                    0 => (reason, why),
                    _ => (reason, format!("{why}; pools, containers and other tasks count too, see `proffer tasks`")),
                })
            })
        };
        let all: Option<Vec<_>> = self.partitions_for(&spec).into_iter().map(in_partition).collect();
        all?.into_iter().next()
    }

    /// Why the job cannot start until it or the policy is changed. A partition that is stopped on purpose is no such case.
    pub(crate) fn barred_by_policy(&self, job: &Job, now_ms: u64) -> Option<String> {
        let spec = job.next_spec();
        let in_partition = |partition| lasting_obstacle(&self.policy, &job.user, &spec, partition, now_ms);
        let all: Option<Vec<_>> = self.partitions_for(&spec).into_iter().map(in_partition).collect();
        all?.into_iter().next().map(|(_, why)| why)
    }

    /// The earliest reservation of others that keeps a job off some agents, with numbers.
    pub(crate) fn reservation_in_the_way(&self, spec: &Spec, now_ms: u64) -> Option<String> {
        let (name, one) = reservations_in_the_way(&self.policy, spec, now_ms).min_by_key(|(_, one)| one.start)?;
        let agents = &one.agents;
        let ends = span_ms(one.end.0.saturating_sub(now_ms));
        let begins = span_ms(one.start.0.saturating_sub(now_ms));
        Some(match spec.time_limit_seconds {
            _ if one.start.0 <= now_ms => format!("the reservation {name} has {agents:.200} for another {ends}"),
            None => format!(
                "the reservation {name} takes {agents:.200} in {begins}, and the job needs a time limit to start before it"
            ),
            Some(limit) => format!(
                "the reservation {name} takes {agents:.200} in {begins}, too soon for the job's time limit of {}",
                span_ms(limit.saturating_mul(1000))
            ),
        })
    }
}

/// What holds a job in a partition, whatever else runs.
pub(crate) fn obstacle(
    policy: &Policy,
    user: &str,
    spec: &Spec,
    partition: Option<&str>,
    now_ms: u64,
) -> Option<(Reason, String)> {
    match partition.and_then(|name| Some((name, policy.partitions.get(name)?.state))) {
        Some((name, PartitionState::Down)) => Some((Reason::PartitionDown, format!("the partition {name} is down"))),
        Some((name, PartitionState::Inactive)) => {
            Some((Reason::PartitionInactive, format!("the partition {name} is inactive")))
        }
        _ => lasting_obstacle(policy, user, spec, partition, now_ms).or_else(|| {
            let own = own_reservation(policy, spec).filter(|own| now_ms < own.start.0)?;
            let why = format!("its reservation {} begins in {}", spec.reservation()?, span_ms(own.start.0 - now_ms));
            Some((Reason::Reservation, why))
        }),
    }
}

/// What holds a job in a partition for good. Mostly the policy has changed since the job was admitted.
fn lasting_obstacle(
    policy: &Policy,
    user: &str,
    spec: &Spec,
    partition: Option<&str>,
    now_ms: u64,
) -> Option<(Reason, String)> {
    let too_large = || {
        let needs = running_needs(policy, user, spec, partition, || Size::least(spec));
        needs.into_iter().find(Need::is_too_large)
    };
    lost_access(policy, user, spec, partition).or_else(|| lost_reservation(policy, user, spec, now_ms)).or_else(|| {
        let need = exceeded_time(policy, user, spec, partition).or_else(too_large)?;
        Some(Shortage { need, used: 0, kept_for: None }.explain())
    })
}

fn lost_access(policy: &Policy, user: &str, spec: &Spec, partition: Option<&str>) -> Option<(Reason, String)> {
    let is_member = |name: &str| policy.accounts.get(name).is_some_and(|one| one.users.iter().any(|one| one == user));
    if let Some(name) = spec.account().filter(|name| !policy.accounts.is_empty() && !is_member(name)) {
        return Some((Reason::InvalidAccount, format!("the policy has no account {name} with the user {user}")));
    }
    // A job that has an account has been checked above, unless the policy has none.
    let is_unchecked = spec.account().is_none() || policy.accounts.is_empty();
    if let Some(why) = is_unchecked.then(|| missing_account(policy, user)).flatten() {
        return Some((Reason::InvalidAccount, why));
    }
    let is_known = |name: &str| policy.qos.is_empty() || name == NORMAL_QOS || policy.qos.contains_key(name);
    if let Some(name) = spec.qos().filter(|name| !is_known(name)) {
        return Some((Reason::InvalidQOS, format!("the policy has no QOS {name}")));
    }
    if let Some(why) = spec.qos().and_then(|name| policy.qos_refusal(user, spec.account(), name)) {
        return Some((Reason::QOSNotAllowed, why));
    }
    let name = partition?;
    let own = spec.account().unwrap_or("none");
    let allowed = &policy.partitions.get(name)?.allowed_accounts;
    (!allowed.is_empty() && !policy.lists_account(allowed, spec.account())).then(|| {
        let why =
            format!("the partition {name} is only for {:.200}, and the job's account is {own}", allowed.join(", "));
        (Reason::AccountNotAllowed, why)
    })
}

fn lost_reservation(policy: &Policy, user: &str, spec: &Spec, now_ms: u64) -> Option<(Reason, String)> {
    let name = spec.reservation().filter(|_| !policy.reservations.is_empty())?;
    let why = match policy.reservations.get(name) {
        None => format!("the policy has no reservation {name}"),
        Some(own) if now_ms >= last_start_ms(own) => format!("its reservation {name} ended at {}", own.end),
        Some(own) if policy.may_use(own, user, spec.account()) => return None,
        Some(_) => return Some((Reason::Reservation, format!("the reservation {name} is not for {user}"))),
    };
    Some((Reason::ReservationDeleted, why))
}

impl Counter {
    /// Slurm sets the limits of a partition through a QOS, and those of a user through an association.
    pub(crate) fn reason(&self) -> Reason {
        let is_qos = matches!(self.scope, Scope::Qos | Scope::Partition);
        let is_per_user = self.user.is_some() || self.scope == Scope::User;
        match (self.measure, is_qos, is_per_user) {
            (Measure::Licenses, ..) => Reason::Licenses,
            (Measure::Seconds, ..) if self.scope == Scope::Partition => Reason::PartitionTimeLimit,
            (Measure::Seconds, true, _) => Reason::QOSMaxWallDurationPerJobLimit,
            (Measure::Seconds, false, _) => Reason::AssocMaxWallDurationPerJobLimit,
            (Measure::RunningJobs, true, true) => Reason::QOSMaxJobsPerUserLimit,
            (Measure::RunningJobs, true, false) => Reason::QOSGrpJobsLimit,
            (Measure::RunningJobs, false, true) => Reason::AssocMaxJobsLimit,
            (Measure::RunningJobs, false, false) => Reason::AssocGrpJobsLimit,
            (Measure::WaitingJobs, true, true) => Reason::QOSMaxSubmitJobPerUserLimit,
            (Measure::WaitingJobs, true, false) => Reason::QOSGrpSubmitJobsLimit,
            (Measure::WaitingJobs, false, true) => Reason::AssocMaxSubmitJobLimit,
            (Measure::WaitingJobs, false, false) => Reason::AssocGrpSubmitJobsLimit,
            (Measure::Cpus, true, true) => Reason::QOSMaxCpuPerUserLimit,
            (Measure::Cpus, true, false) => Reason::QOSGrpCpuLimit,
            (Measure::Cpus, false, _) => Reason::AssocGrpCpuLimit,
            (Measure::Mem, true, true) => Reason::QOSMaxMemoryPerUser,
            (Measure::Mem, true, false) => Reason::QOSGrpMemLimit,
            (Measure::Mem, false, _) => Reason::AssocGrpMemLimit,
            (Measure::JobCpus, true, _) => Reason::QOSMaxCpuPerJobLimit,
            (Measure::JobCpus, false, _) => Reason::AssocMaxCpuPerJobLimit,
            (Measure::JobMem, true, _) => Reason::QOSMaxMemoryPerJob,
            (Measure::JobMem, false, _) => Reason::AssocMaxMemPerJob,
            (Measure::JobGpus, true, _) => Reason::QOSMaxGRESPerJob,
            (Measure::JobGpus, false, _) => Reason::AssocMaxGRESPerJob,
            (Measure::JobNodes, ..) if self.scope == Scope::Partition => Reason::PartitionNodeLimit,
            (Measure::JobNodes, true, _) => Reason::QOSMaxNodePerJobLimit,
            (Measure::JobNodes, false, _) => Reason::AssocMaxNodePerJobLimit,
            (Measure::Gpus, true, true) => Reason::QOSMaxGRESPerUser,
            (Measure::Gpus, true, false) => Reason::QOSGrpGRES,
            (Measure::Gpus, false, _) => Reason::AssocGrpGRES,
        }
    }
}

impl Shortage {
    fn explain(&self) -> (Reason, String) {
        (self.need.counter.reason(), self.to_string())
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Need { counter: Counter { measure, scope, name, user }, amount, most } = &self.need;
        if let Some(user) = user {
            write!(f, "{user} in ")?;
        }
        match scope {
            Scope::Qos => write!(f, "the QOS {name} is limited to ")?,
            Scope::Partition => write!(f, "the partition {name} is limited to ")?,
            Scope::Account => write!(f, "the account {name} is limited to ")?,
            Scope::User => write!(f, "the user {name} is limited to ")?,
            Scope::License => write!(f, "the cluster has ")?,
        }
        let number = |value: u64| match measure {
            Measure::Cpus | Measure::JobCpus => Scalar::from_milli(value).to_string(),
            Measure::Mem | Measure::JobMem => format!("{value} MiB"),
            Measure::Seconds if value == u64::MAX => "unlimited time".to_owned(),
            Measure::Seconds => Time(value).to_string(),
            _ => value.to_string(),
        };
        f.write_str(&match measure {
            Measure::RunningJobs => count(*most, "running job"),
            Measure::WaitingJobs => count(*most, "waiting job"),
            Measure::Cpus | Measure::JobCpus => count(most / 1000, "cpu"),
            Measure::Mem | Measure::JobMem => format!("{most} MiB of memory"),
            Measure::Gpus | Measure::JobGpus => count(*most, "GPU"),
            Measure::JobNodes => count(*most, "agent"),
            Measure::Seconds => number(*most),
            Measure::Licenses => format!("{} of {name}", count(*most, "licence")),
        })?;
        if measure.is_per_job() {
            f.write_str(" per job")?;
        }
        match measure {
            Measure::WaitingJobs => write!(f, ": {} waiting, and this would add {amount}", self.used)?,
            _ if amount > most => write!(f, ", and the job needs {}, so it cannot start", number(*amount))?,
            Measure::RunningJobs => write!(f, ": {} running", self.used)?,
            _ => write!(f, ": {} in use, and the job needs {}", number(self.used), number(*amount))?,
        }
        self.kept_for.map_or(Ok(()), |job| write!(f, "; the rest is kept for job {job}, which has waited long"))
    }
}
