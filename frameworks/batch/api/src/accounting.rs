//! The answers about ended jobs and their usage.

use crate::listing::Listing;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AccountingListing {
    pub listing: Listing,
    /// Why the database could not be read. The listing then lacks the jobs that the framework has forgotten.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incomplete: Option<String>,
}

/// What one owner has held in a period, in one account and partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct UsageSum {
    /// A user, or `group:` and the top-level group of services.
    pub user: String,
    /// Empty for jobs without an account.
    pub account: String,
    /// Empty for work outside of jobs.
    pub partition: String,
    /// The attempts that have started in the period.
    pub jobs: u64,
    pub cpu_seconds: f64,
    /// Memory in MiB, times seconds.
    pub mem_seconds: f64,
    pub gpu_seconds: f64,
}

/// A time for which the sums of usage may be incomplete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UsageGap {
    /// The start, in milliseconds since 1970.
    pub from_ms: u64,
    /// The end, likewise.
    pub to_ms: u64,
    /// What may be missing, and why.
    pub why: String,
}

impl UsageSum {
    /// Adds the amounts of another sum.
    pub fn add(&mut self, other: &Self) {
        self.jobs += other.jobs;
        self.cpu_seconds += other.cpu_seconds;
        self.mem_seconds += other.mem_seconds;
        self.gpu_seconds += other.gpu_seconds;
    }

    /// Adds up the sums with the same key. Each result has the names of the first one.
    pub fn by<'a, K: Ord>(sums: impl IntoIterator<Item = &'a Self>, key: impl Fn(&'a Self) -> K) -> BTreeMap<K, Self> {
        let mut groups = BTreeMap::<K, Self>::new();
        for sum in sums {
            groups.entry(key(sum)).and_modify(|group| group.add(sum)).or_insert_with(|| sum.clone());
        }
        groups
    }
}
