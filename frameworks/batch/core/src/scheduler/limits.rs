//! Which limits of the policy apply to a job, and how much of each an element needs.

use crate::{
    Element, Job, Spec,
    policy::{Limits, Policy},
};
use proto_types::{ResourceName, resources::Quantities};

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
    Gpus,
    Seconds,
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

/// The cpus and GPUs of one element on all its agents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Size {
    cpus_milli: u64,
    gpus: u64,
}

impl Size {
    /// The least that an element gets. It may get more if it takes whole agents, or GPUs on each of more agents.
    pub(crate) fn least(spec: &Spec) -> Self {
        let (each, once) = spec.needs();
        let nodes = spec.nodes.unwrap_or_else(|| spec.tasks().div_ceil(spec.tasks_per_node.unwrap_or(u32::MAX).max(1)));
        let total = |name| {
            let of_pieces = each.scalar(&name).milli().saturating_mul(spec.pieces().into());
            of_pieces.saturating_add(once.scalar(&name).milli().saturating_mul(nodes.into()))
        };
        Self { cpus_milli: total(ResourceName::Cpus), gpus: total(ResourceName::Gpus) / 1000 }
    }

    /// Whether this has more cpus or more GPUs.
    pub(crate) const fn exceeds(self, other: Self) -> bool {
        self.cpus_milli > other.cpus_milli || self.gpus > other.gpus
    }

    /// The sum of what an element would get on each of its agents.
    pub(crate) fn of_amounts(amounts: impl Iterator<Item = Quantities>) -> Self {
        amounts.fold(Self::default(), |sum, one| Self {
            cpus_milli: sum.cpus_milli + one.get(&ResourceName::Cpus).milli(),
            gpus: sum.gpus + one.get(&ResourceName::Gpus).milli() / 1000,
        })
    }

    /// What an active element has. The tasks that are adopted after a restore have no recorded amounts.
    pub(crate) fn of_element(job: &Job, element: &Element) -> Self {
        let least = Self::least(&job.spec);
        let cpus_milli: u64 = element.ranks.iter().map(|rank| job.requested_by(rank).cpus_milli).sum();
        let gpus: u64 = element.ranks.iter().map(|rank| u64::from(rank.gpus)).sum();
        Self { cpus_milli: cpus_milli.max(least.cpus_milli), gpus: gpus.max(least.gpus) }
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
        let (name, user) = (self.name.to_owned(), self.user.map(str::to_owned));
        Some(Need { counter: Counter { measure, scope: self.scope, name, user }, amount, most })
    }
}

impl Policy {
    /// The tables that limit a job in one partition, in the order in which Slurm looks at them.
    fn tables<'a>(&'a self, user: &'a str, spec: &'a Spec, partition: Option<&'a str>) -> Vec<Table<'a>> {
        let mut tables = Vec::new();
        let mut add = |scope, name, user, limits: Limits| {
            if limits != Limits::default() {
                tables.push(Table { scope, name, user, limits });
            }
        };
        if let Some((name, qos)) = spec.qos().and_then(|name| self.qos.get_key_value(name)) {
            add(Scope::Qos, name.as_str(), None, qos.limits);
            add(Scope::Qos, name.as_str(), Some(user), qos.per_user);
        }
        if let Some((name, partition)) = partition.and_then(|name| self.partitions.get_key_value(name)) {
            add(Scope::Partition, name.as_str(), None, partition.limits);
            add(Scope::Partition, name.as_str(), Some(user), partition.per_user);
        }
        add(Scope::User, user, None, self.user_limits(user));
        let accounts = spec.account().into_iter().flat_map(|account| self.ancestors(account));
        for (name, account) in accounts.filter_map(|name| self.accounts.get_key_value(name)) {
            add(Scope::Account, name.as_str(), None, account.limits);
            add(Scope::Account, name.as_str(), Some(user), account.per_user);
        }
        tables
    }

    /// What an element counts for while it runs in a partition.
    pub(crate) fn running_needs(
        &self,
        user: &str,
        spec: &Spec,
        partition: Option<&str>,
        size: impl FnOnce() -> Size,
    ) -> Vec<Need> {
        let tables = self.tables(user, spec, partition);
        let size = if tables.is_empty() { Size::default() } else { size() };
        let of_tables = tables.iter().flat_map(|table| {
            let Limits { running_jobs, cpus, gpus, .. } = table.limits;
            [
                table.need(Measure::RunningJobs, running_jobs.map(u64::from), 1),
                table.need(Measure::Cpus, cpus.map(|cpus| u64::from(cpus) * 1000), size.cpus_milli),
                table.need(Measure::Gpus, gpus.map(u64::from), size.gpus),
            ]
        });
        let licenses = spec.licenses.iter().filter(|_| !self.licenses.is_empty()).map(|(name, count)| {
            let table = Table { scope: Scope::License, name, user: None, limits: Limits::default() };
            table.need(Measure::Licenses, Some(self.licenses.get(name).copied().unwrap_or(0).into()), (*count).into())
        });
        of_tables.chain(licenses).flatten().collect()
    }

    /// What so many waiting elements count for. They wait in all the job's partitions.
    pub(crate) fn waiting_needs(&self, user: &str, spec: &Spec, elements: u32) -> Vec<Need> {
        let partitions = spec.partitions().map(Some).chain(spec.partitions().next().is_none().then_some(None));
        let tables = partitions.flat_map(|partition| self.tables(user, spec, partition));
        let need = |table: Table<'_>| {
            table.need(Measure::WaitingJobs, table.limits.waiting_jobs.map(u64::from), elements.into())
        };
        let mut needs: Vec<Need> = tables.filter_map(need).collect();
        needs.sort_unstable();
        needs.dedup();
        needs
    }

    /// The `max_time` that a job's time limit exceeds. No time limit counts as `u64::MAX` seconds.
    pub(crate) fn exceeded_time(&self, user: &str, spec: &Spec, partition: Option<&str>) -> Option<Need> {
        let own = partition.and_then(|name| self.partitions.get_key_value(name)).map(|(name, partition)| Table {
            scope: Scope::Partition,
            name,
            user: None,
            limits: Limits { max_time: partition.max_time, ..Limits::default() },
        });
        let seconds = spec.time_limit_seconds.unwrap_or(u64::MAX);
        own.into_iter().chain(self.tables(user, spec, partition)).find_map(|table| {
            let most = table.limits.max_time.map(|time| time.0).filter(|most| seconds > *most);
            table.need(Measure::Seconds, most, seconds)
        })
    }
}
