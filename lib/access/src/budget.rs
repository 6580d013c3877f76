//! What a job policy lets each user hold in all frameworks together, and on which agents.

use proto_types::{AgentInfo, ResourceName, Scalar, partition, resources::Limits};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The resources that budgets limit and bills count.
pub const RESOURCES: [ResourceName; 3] = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus];

/// The limit of each of [`RESOURCES`], in thousandths. None: no limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget(pub [Option<u64>; 3]);

/// The budgets that one policy states.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budgets {
    /// By the user's id.
    pub users: BTreeMap<String, Budget>,
    pub others: Budget,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub accounts: BTreeMap<String, AccountBudget>,
    /// By the user's id: the account for which their work outside of jobs counts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub default_accounts: BTreeMap<String, String>,
    /// Whether users without an account get nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub requires_account: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub partitions: BTreeMap<String, PartitionAccess>,
}

/// The limits of an account, with the accounts below it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountBudget {
    pub parent: Option<String>,
    pub limits: Budget,
    pub per_user: Budget,
}

/// The agents of a partition, and who may use them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionAccess {
    pub hosts: Option<String>,
    pub constraints: Vec<String>,
    /// Empty: all users.
    pub allowed_accounts: Vec<String>,
    /// Whether its state closes it to all users.
    pub is_closed: bool,
}

impl Budget {
    #[must_use]
    pub fn is_unlimited(self) -> bool {
        self == Self::default()
    }

    pub fn amounts(self) -> impl Iterator<Item = (ResourceName, Scalar)> {
        RESOURCES.into_iter().zip(self.0).filter_map(|(name, most)| Some((name, Scalar::from_milli(most?))))
    }
}

impl PartitionAccess {
    fn has(&self, name: &str, agent: &AgentInfo) -> bool {
        let constraints = self.constraints.iter().map(|text| partition::alternatives(text).unwrap_or_default());
        partition::has_agent(name, self.hosts.as_deref(), constraints, agent)
    }
}

impl Budgets {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.users.values().chain([&self.others]).all(|budget| budget.is_unlimited())
            && self.accounts.is_empty()
            && self.partitions.is_empty()
            && !self.requires_account
    }

    /// A user's limits: the lowest that any of the policies states.
    #[must_use]
    pub fn limits_of(policies: &[Self], user: &str) -> Limits {
        policies.iter().flat_map(|policy| policy.users.get(user).unwrap_or(&policy.others).amounts()).collect()
    }

    #[must_use]
    pub fn default_account(&self, user: &str) -> Option<&str> {
        self.default_accounts.get(user).map(String::as_str)
    }

    /// Why the user gets nothing outside of jobs, if a policy requires an account that they lack.
    #[must_use]
    pub fn missing_account(&self, user: &str) -> Option<String> {
        (self.requires_account && self.default_account(user).is_none())
            .then(|| format!("the job policy requires an account, and {user} is in none"))
    }

    /// An account, and then those above it.
    pub fn ancestors<'a>(
        &'a self,
        account: Option<&str>,
    ) -> impl Iterator<Item = (&'a String, &'a AccountBudget)> + use<'a> {
        let first = account.and_then(|name| self.accounts.get_key_value(name));
        // Any caller may have sent a cycle.
        std::iter::successors(first, |(_, one)| self.accounts.get_key_value(one.parent.as_ref()?))
            .take(self.accounts.len())
    }

    /// A partition that keeps the user's work outside of jobs off the agent. One open partition is enough to use it.
    #[must_use]
    pub fn closed_partition<'a>(policies: &'a [Self], user: &str, agent: &AgentInfo) -> Option<&'a str> {
        policies.iter().filter(|policy| !policy.partitions.is_empty()).find_map(|policy| {
            let account = policy.default_account(user);
            let is_open = |PartitionAccess { allowed_accounts: allowed, is_closed, .. }: &PartitionAccess| {
                !is_closed && (allowed.is_empty() || policy.ancestors(account).any(|(name, _)| allowed.contains(name)))
            };
            let first =
                |open| policy.partitions.iter().find(|(name, one)| is_open(one) == open && one.has(name, agent));
            first(false).filter(|_| first(true).is_none()).map(|(name, _)| name.as_str())
        })
    }
}
