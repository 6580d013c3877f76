//! The fair-share tree and the order of waiting jobs, as `sshare` and `sprio` show them.

use crate::JobId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An account, or a user within an account. An account comes before its users, and they before the accounts below it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ShareRow {
    /// Empty for a user whose jobs have no account of the policy.
    pub account: String,
    /// Empty in the row of an account.
    pub user: String,
    /// The number of accounts above this row.
    pub depth: u32,
    /// Its shares in the policy.
    pub shares: u32,
    /// Its part of the shares of all rows with the same parent, from 0 to 1.
    pub normalized_shares: f64,
    /// What its ended jobs still count, and what its running jobs have used, in seconds of a cpu.
    pub used_cpu_seconds: f64,
    /// What its running jobs cost, in cpus.
    pub running_cpus: f64,
    /// Its part of the usage of all rows with the same parent, from 0 to 1. Running jobs count too.
    pub effective_usage: f64,
    /// A user's rank among all users: 1 for the first, and near 0 for the last. Null for an account.
    pub fair_share: Option<f64>,
}

/// A waiting job with the values that decide its turn, the most important first. Higher values go first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PriorityRow {
    /// The job's number.
    pub job: JobId,
    /// Its owner.
    pub user: String,
    /// Empty if it has none.
    pub account: String,
    /// A job that names several partitions has a row for each. Empty if it has none.
    pub partition: String,
    /// Empty if it has none.
    pub qos: String,
    /// The priority of its partition.
    pub partition_priority: i32,
    /// The priority of its QOS.
    pub qos_priority: i32,
    /// Its own priority.
    pub priority: i32,
    /// The rank of its user in its account, from 0 to 1.
    pub fair_share: f64,
    /// When it was submitted, in milliseconds since 1970.
    pub submitted_ms: u64,
}
