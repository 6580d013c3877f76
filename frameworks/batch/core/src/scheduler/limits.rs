//! Which limits of the policy apply to a job, and how much of each an element needs.

use super::size::Size;
use batch_api::{
    Spec,
    policy::{Limits, Policy},
};

/// The part of the policy that sets a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    Qos,
    Partition,
    Account,
    User,
    License,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    RunningJobs,
    WaitingJobs,
    /// In thousandths.
    Cpus,
    /// In MiB.
    Mem,
    Gpus,
    Seconds,
    /// In thousandths.
    JobCpus,
    /// In MiB.
    JobMem,
    JobGpus,
    JobNodes,
    Licenses,
}

/// Names what one limit counts, such as the cpus of one user in one partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Counter {
    pub(crate) measure: Measure,
    pub(crate) scope: Scope,
    pub(crate) name: String,
    /// Set if the limit is for each user by themselves.
    pub(crate) user: Option<String>,
}

/// What a job needs of one limit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Need {
    pub(crate) counter: Counter,
    pub(crate) amount: u64,
    pub(crate) most: u64,
}

impl Measure {
    /// Whether it limits each job by itself.
    pub(crate) const fn is_per_job(self) -> bool {
        matches!(self, Self::Seconds | Self::JobCpus | Self::JobMem | Self::JobGpus | Self::JobNodes)
    }

    pub(crate) const fn is_memory(self) -> bool {
        matches!(self, Self::Mem | Self::JobMem)
    }
}

impl Need {
    /// Whether it exceeds the limit by itself.
    pub(crate) const fn is_too_large(&self) -> bool {
        self.amount > self.most
    }
}

/// One table of limits in the policy.
struct Table<'a> {
    scope: Scope,
    name: &'a str,
    user: Option<&'a str>,
    limits: Limits,
}

impl Table<'_> {
    fn need(&self, measure: Measure, most: Option<u64>, amount: u64) -> Option<Need> {
        let most = most.filter(|_| amount > 0)?;
        let name = self.name.to_owned();
        let user = self.user.map(str::to_owned);
        Some(Need { counter: Counter { measure, scope: self.scope, name, user }, amount, most })
    }

    /// A limit on one job has no count, so it is only listed if the job exceeds it.
    fn running_needs(&self, size: Size) -> [Option<Need>; 8] {
        let Limits { running_jobs, cpus, mem, gpus, max_cpus, max_mem, max_gpus, max_nodes, .. } = self.limits;
        let all = [
            (Measure::JobCpus, max_cpus, 1000, size.cpus_milli),
            (Measure::JobMem, max_mem, 1, size.mem),
            (Measure::JobGpus, max_gpus, 1, size.gpus),
            (Measure::JobNodes, max_nodes, 1, size.nodes),
            (Measure::RunningJobs, running_jobs, 1, 1),
            (Measure::Cpus, cpus, 1000, size.cpus_milli),
            (Measure::Mem, mem, 1, size.mem),
            (Measure::Gpus, gpus, 1, size.gpus),
        ];
        all.map(|(measure, most, unit, amount)| {
            let most = most.map(|most| u64::from(most) * unit).filter(|most| !measure.is_per_job() || amount > *most);
            self.need(measure, most, amount)
        })
    }
}

/// The tables that limit a job in one partition, in the order in which Slurm looks at them.
fn limit_tables<'a>(policy: &'a Policy, user: &'a str, spec: &'a Spec, partition: Option<&'a str>) -> Vec<Table<'a>> {
    let mut tables = Vec::new();
    let mut add = |scope, name, user, limits: Limits| {
        if limits != Limits::default() {
            tables.push(Table { scope, name, user, limits });
        }
    };
    if let Some((name, qos)) = spec.qos().and_then(|name| policy.qos.get_key_value(name)) {
        add(Scope::Qos, name.as_str(), None, qos.limits);
        add(Scope::Qos, name.as_str(), Some(user), qos.per_user);
    }
    if let Some((name, partition)) = partition.and_then(|name| policy.partitions.get_key_value(name)) {
        add(Scope::Partition, name.as_str(), None, partition.limits);
        add(Scope::Partition, name.as_str(), Some(user), partition.per_user);
    }
    add(Scope::User, user, None, policy.user_limits(user));
    let accounts = spec.account().into_iter().flat_map(|account| policy.ancestors(account));
    for (name, account) in accounts.filter_map(|name| policy.accounts.get_key_value(name)) {
        add(Scope::Account, name.as_str(), None, account.limits);
        add(Scope::Account, name.as_str(), Some(user), account.per_user);
    }
    tables
}

/// What an element counts for while it runs in a partition.
pub(crate) fn running_needs(
    policy: &Policy,
    user: &str,
    spec: &Spec,
    partition: Option<&str>,
    size: impl FnOnce() -> Size,
) -> Vec<Need> {
    let tables = limit_tables(policy, user, spec, partition);
    let size = if tables.is_empty() { Size::default() } else { size() };
    let of_tables = tables.iter().flat_map(|table| table.running_needs(size));
    let licenses = spec.licenses.iter().filter(|_| !policy.licenses.is_empty()).map(|(name, count)| {
        let table = Table { scope: Scope::License, name, user: None, limits: Limits::default() };
        table.need(Measure::Licenses, Some(policy.licenses.get(name).copied().unwrap_or(0).into()), (*count).into())
    });
    of_tables.chain(licenses).flatten().collect()
}

/// The most MiB that the limits allow one element in a partition.
pub(crate) fn max_memory(policy: &Policy, user: &str, spec: &Spec, partition: Option<&str>) -> Option<u64> {
    let tables = limit_tables(policy, user, spec, partition);
    tables.iter().flat_map(|table| [table.limits.mem, table.limits.max_mem]).flatten().min().map(u64::from)
}

/// Whether any table limits memory.
pub(super) fn limits_memory(policy: &Policy) -> bool {
    let pairs = (policy.qos.values().map(|one| [one.limits, one.per_user]))
        .chain(policy.partitions.values().map(|one| [one.limits, one.per_user]))
        .chain(policy.accounts.values().map(|one| [one.limits, one.per_user]));
    let mut all = pairs.flatten().chain(policy.users.values().map(|one| one.limits)).chain([policy.per_user]);
    all.any(|limits| limits.mem.or(limits.max_mem).is_some())
}

/// What so many waiting elements count for. They wait in all the job's partitions.
pub(crate) fn waiting_needs(policy: &Policy, user: &str, spec: &Spec, elements: u32) -> Vec<Need> {
    let partitions = spec.partitions().map(Some).chain(spec.partitions().next().is_none().then_some(None));
    let tables = partitions.flat_map(|partition| limit_tables(policy, user, spec, partition));
    let need =
        |table: Table<'_>| table.need(Measure::WaitingJobs, table.limits.waiting_jobs.map(u64::from), elements.into());
    let mut needs: Vec<Need> = tables.filter_map(need).collect();
    needs.sort_unstable();
    needs.dedup();
    needs
}

/// The `max_time` that a job's time limit exceeds. No time limit counts as `u64::MAX` seconds.
pub(crate) fn exceeded_time(policy: &Policy, user: &str, spec: &Spec, partition: Option<&str>) -> Option<Need> {
    let own = partition.and_then(|name| policy.partitions.get_key_value(name)).map(|(name, partition)| Table {
        scope: Scope::Partition,
        name,
        user: None,
        limits: Limits { max_time: partition.max_time, ..Limits::default() },
    });
    let seconds = spec.time_limit_seconds.unwrap_or(u64::MAX);
    own.into_iter().chain(limit_tables(policy, user, spec, partition)).find_map(|table| {
        let most = table.limits.max_time.map(|time| time.0).filter(|most| seconds > *most);
        table.need(Measure::Seconds, most, seconds)
    })
}
