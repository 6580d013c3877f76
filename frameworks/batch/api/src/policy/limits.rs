//! One table of limits.

use super::{Time, is_default};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Upper limits for a group of jobs. Each element of an array counts as a job. What is left out is unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// Jobs that run at the same time.
    #[serde(skip_serializing_if = "is_default")]
    pub running_jobs: Option<u32>,
    /// Jobs that wait. Further submissions are refused.
    #[serde(skip_serializing_if = "is_default")]
    pub waiting_jobs: Option<u32>,
    /// CPUs in use at the same time.
    #[serde(skip_serializing_if = "is_default")]
    pub cpus: Option<u32>,
    /// MiB of memory in use at the same time.
    #[serde(skip_serializing_if = "is_default")]
    pub mem: Option<u32>,
    /// GPUs in use at the same time.
    #[serde(skip_serializing_if = "is_default")]
    pub gpus: Option<u32>,
    /// The longest time limit of one job.
    #[serde(skip_serializing_if = "is_default")]
    pub max_time: Option<Time>,
    /// The most CPUs of one job.
    #[serde(skip_serializing_if = "is_default")]
    pub max_cpus: Option<u32>,
    /// The most MiB of memory of one job, on all its agents together.
    #[serde(skip_serializing_if = "is_default")]
    pub max_mem: Option<u32>,
    /// The most GPUs of one job.
    #[serde(skip_serializing_if = "is_default")]
    pub max_gpus: Option<u32>,
    /// The most agents of one job.
    #[serde(skip_serializing_if = "is_default")]
    pub max_nodes: Option<u32>,
}

impl Limits {
    /// These limits, and the other's where these have none.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self {
            running_jobs: self.running_jobs.or(other.running_jobs),
            waiting_jobs: self.waiting_jobs.or(other.waiting_jobs),
            cpus: self.cpus.or(other.cpus),
            mem: self.mem.or(other.mem),
            gpus: self.gpus.or(other.gpus),
            max_time: self.max_time.or(other.max_time),
            max_cpus: self.max_cpus.or(other.max_cpus),
            max_mem: self.max_mem.or(other.max_mem),
            max_gpus: self.max_gpus.or(other.max_gpus),
            max_nodes: self.max_nodes.or(other.max_nodes),
        }
    }

    /// The lower of each limit.
    #[must_use]
    pub fn lowest(self, other: Self) -> Self {
        Self {
            running_jobs: lower(self.running_jobs, other.running_jobs),
            waiting_jobs: lower(self.waiting_jobs, other.waiting_jobs),
            cpus: lower(self.cpus, other.cpus),
            mem: lower(self.mem, other.mem),
            gpus: lower(self.gpus, other.gpus),
            max_time: lower(self.max_time, other.max_time),
            max_cpus: lower(self.max_cpus, other.max_cpus),
            max_mem: lower(self.max_mem, other.max_mem),
            max_gpus: lower(self.max_gpus, other.max_gpus),
            max_nodes: lower(self.max_nodes, other.max_nodes),
        }
    }

    /// These limits, each at most as high as the other's. What is unlimited here stays so.
    #[must_use]
    pub fn capped_by(self, other: Self) -> Self {
        let lowest = self.lowest(other);
        Self {
            running_jobs: self.running_jobs.and(lowest.running_jobs),
            waiting_jobs: self.waiting_jobs.and(lowest.waiting_jobs),
            cpus: self.cpus.and(lowest.cpus),
            mem: self.mem.and(lowest.mem),
            gpus: self.gpus.and(lowest.gpus),
            max_time: self.max_time.and(lowest.max_time),
            max_cpus: self.max_cpus.and(lowest.max_cpus),
            max_mem: self.max_mem.and(lowest.max_mem),
            max_gpus: self.max_gpus.and(lowest.max_gpus),
            max_nodes: self.max_nodes.and(lowest.max_nodes),
        }
    }

    /// Only the limits on one job.
    #[must_use]
    pub fn per_job(self) -> Self {
        Self { running_jobs: None, waiting_jobs: None, cpus: None, mem: None, gpus: None, ..self }
    }
}

fn lower<T: Ord>(one: Option<T>, other: Option<T>) -> Option<T> {
    one.into_iter().chain(other).min()
}
