//! The budgets of a job policy, as they are sent.

use access::budget::{AccountBudget, Budget, Budgets, PartitionAccess};
use proffer_proto::v1;
use std::collections::BTreeMap;

#[must_use]
pub fn to_wire(framework: &str, budgets: Budgets) -> v1::SetBudgetsRequest {
    let budget = |Budget([cpus_milli, mem_milli, gpus_milli])| v1::Budget { cpus_milli, mem_milli, gpus_milli };
    let mut users = BTreeMap::<String, Vec<String>>::new();
    budgets.default_accounts.into_iter().for_each(|(user, account)| users.entry(account).or_default().push(user));
    let account = |(name, AccountBudget { parent, limits, per_user })| {
        let parent = parent.unwrap_or_default();
        let users = users.remove(&name).unwrap_or_default();
        (name, v1::AccountBudget { parent, users, limits: Some(budget(limits)), per_user: Some(budget(per_user)) })
    };
    let partition = |(name, PartitionAccess { hosts, constraints, allowed_accounts, is_closed })| {
        (name, v1::PartitionAccess { hosts, constraints, allowed_accounts, is_closed })
    };
    v1::SetBudgetsRequest {
        framework: framework.to_owned(),
        others: Some(budget(budgets.others)),
        users: budgets.users.into_iter().map(|(user, own)| (user, budget(own))).collect(),
        accounts: budgets.accounts.into_iter().map(account).collect(),
        requires_account: budgets.requires_account,
        partitions: budgets.partitions.into_iter().map(partition).collect(),
    }
}

#[must_use]
pub fn from_wire(wire: v1::SetBudgetsRequest) -> Budgets {
    let budget = |wire: Option<v1::Budget>| {
        wire.map_or_else(Budget::default, |wire| Budget([wire.cpus_milli, wire.mem_milli, wire.gpus_milli]))
    };
    let mut accounts = BTreeMap::new();
    let mut default_accounts = BTreeMap::new();
    for (name, v1::AccountBudget { parent, users, limits, per_user }) in wire.accounts {
        default_accounts.extend(users.into_iter().map(|user| (user, name.clone())));
        let parent = Some(parent).filter(|parent| !parent.is_empty());
        accounts.insert(name, AccountBudget { parent, limits: budget(limits), per_user: budget(per_user) });
    }
    let partition = |(name, v1::PartitionAccess { hosts, constraints, allowed_accounts, is_closed })| {
        (name, PartitionAccess { hosts, constraints, allowed_accounts, is_closed })
    };
    Budgets {
        users: wire.users.into_iter().map(|(user, own)| (user, budget(Some(own)))).collect(),
        others: budget(wire.others),
        accounts,
        default_accounts,
        requires_account: wire.requires_account,
        partitions: wire.partitions.into_iter().map(partition).collect(),
    }
}
