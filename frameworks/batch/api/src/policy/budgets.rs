//! The parts of the policy that the master enforces for all frameworks.

use super::{Limits, Partition, PartitionState, Policy};
use access::budget::{AccountBudget, Budget, Budgets, PartitionAccess};
use std::collections::BTreeMap;

fn budget(Limits { cpus, mem, gpus, .. }: Limits) -> Budget {
    Budget([cpus, mem, gpus].map(|most| Some(u64::from(most?) * 1000)))
}

fn access(partition: &Partition) -> PartitionAccess {
    PartitionAccess {
        hosts: partition.agents.clone(),
        constraints: partition.constraints.iter().map(ToString::to_string).collect(),
        allowed_accounts: partition.allowed_accounts.clone(),
        is_closed: partition.state != PartitionState::Up,
    }
}

impl Policy {
    /// The limits of users and accounts, and who may use the partitions. What restricts nobody is left out.
    #[must_use]
    pub fn budgets(&self) -> Budgets {
        let others = budget(self.per_user);
        let users = self.users.keys().map(|user| (user.clone(), budget(self.user_limits(user))));
        let users = users.filter(|(_, own)| *own != others).collect();
        let mut budgets = Budgets { users, others, requires_account: self.require_account, ..Budgets::default() };
        if self.partitions.values().any(|one| one.state != PartitionState::Up || !one.allowed_accounts.is_empty()) {
            budgets.partitions = self.partitions.iter().map(|(name, one)| (name.clone(), access(one))).collect();
        }
        let mut limits = self.accounts.values().flat_map(|account| [account.limits, account.per_user]);
        if self.require_account || !budgets.partitions.is_empty() || limits.any(|one| !budget(one).is_unlimited()) {
            budgets.accounts = self.account_budgets();
            budgets.default_accounts = self.default_accounts();
        }
        budgets
    }

    fn account_budgets(&self) -> BTreeMap<String, AccountBudget> {
        let all = self.accounts.iter().map(|(name, account)| {
            let limits = budget(account.limits);
            let per_user = budget(account.per_user);
            (name.clone(), AccountBudget { parent: account.parent.clone(), limits, per_user })
        });
        all.collect()
    }

    /// [`Self::default_account`] for all users at once. Later entries replace earlier ones.
    fn default_accounts(&self) -> BTreeMap<String, String> {
        let listed = self.accounts.iter().rev().flat_map(|(name, one)| one.users.iter().map(move |user| (user, name)));
        let chosen = self.users.iter().filter_map(|(user, own)| Some((user, own.default_account.as_ref()?)));
        let mut all = BTreeMap::new();
        all.extend(listed.chain(chosen).map(|(user, account)| (user.clone(), account.clone())));
        all
    }
}
