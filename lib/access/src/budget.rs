//! The most that one user's tasks may hold together, in all frameworks.

use proto_types::{ResourceName, Scalar, resources::Limits};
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
}

impl Budgets {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.users.values().chain([&self.others]).all(|budget| *budget == Budget::default())
    }

    /// A user's limits: the lowest that any of the policies states.
    #[must_use]
    pub fn limits_of(policies: &[Self], user: &str) -> Limits {
        let budgets = policies.iter().map(|policy| policy.users.get(user).unwrap_or(&policy.others));
        let amounts = budgets.flat_map(|budget| RESOURCES.into_iter().zip(budget.0));
        amounts.filter_map(|(name, most)| Some((name, Scalar::from_milli(most?)))).collect()
    }
}
