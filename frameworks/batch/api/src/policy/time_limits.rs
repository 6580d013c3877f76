//! The longest time limit that a policy allows a job.

use super::{Partition, Policy, Time};
use crate::Spec;

impl Policy {
    /// The longest time limit with which a job can start.
    #[must_use]
    pub fn max_time(&self, user: &str, spec: &Spec) -> Option<Time> {
        self.max_times(user, spec).map(|(most, ..)| most).min()
    }

    /// Each maximum that applies to a job, with the kind and name of its source. Of several partitions, the most
    /// generous one counts.
    pub fn max_times<'a>(
        &'a self,
        user: &'a str,
        spec: &'a Spec,
    ) -> impl Iterator<Item = (Time, &'static str, &'a str)> {
        let of_partition = |name| Some((self.partitions.get(name)?.longest_time()?, "partition", name));
        let of_partitions: Option<Vec<_>> = spec.partitions().map(of_partition).collect();
        let accounts = spec.account().into_iter().flat_map(move |name| self.ancestors(name));
        let of_accounts = accounts.filter_map(move |name| {
            self.accounts.get(name).map(|account| ([account.limits, account.per_user], "account", name))
        });
        let of_qos =
            spec.qos().and_then(|name| self.qos.get(name).map(|qos| ([qos.limits, qos.per_user], "QOS", name)));
        let of_user = ([self.user_limits(user); 2], "limit of the user", user);
        let others = of_accounts.chain(of_qos).chain([of_user]).filter_map(|(limits, kind, name)| {
            Some((limits.iter().filter_map(|limits| limits.max_time).min()?, kind, name))
        });
        others.chain(of_partitions.into_iter().flatten().max())
    }
}

impl Partition {
    /// The longest time limit of its jobs, wherever that is written.
    #[must_use]
    pub fn longest_time(&self) -> Option<Time> {
        [self.max_time, self.limits.max_time, self.per_user.max_time].into_iter().flatten().min()
    }
}
