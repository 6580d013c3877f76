//! The answer to `--test-only`.

use crate::JobId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What would become of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", tag = "forecast")]
pub enum StartEstimate {
    Starts {
        /// The number that it would get.
        id: JobId,
        /// Its start in milliseconds since 1970, by the time limits of running jobs. None if that is not known.
        start_ms: Option<u64>,
        /// The hostnames of its agents.
        hosts: Vec<String>,
        /// Its cpus on all of them.
        cpus: u64,
        /// Who holds the room, what is kept, and when enough is free. Missing if the job would not wait for room.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        why: Option<String>,
    },
    /// It can never start on the present agents.
    Never {
        /// The reason, with numbers.
        why: String,
    },
}
