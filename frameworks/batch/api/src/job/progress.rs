//! Answers for clients that submit a job and wait for it.

use crate::{JobId, slurm::Variables};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The answer to a submission.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Submitted {
    /// The new job's number.
    pub id: JobId,
    /// What the submitter should know, such as options without effect, or that it can never start on the present agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// For a job with Slurm's conventions: some of the agents on which it may run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
}

/// How far a job or one of its elements has come.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", tag = "progress")]
pub enum Progress {
    /// It does not run yet, or it is a whole array that has not ended.
    Waiting,
    /// All its tasks run. For the number of an array of `sbatch`, these are the tasks of the element with that number.
    Running {
        /// The variables that let a process start steps in it. Empty without Slurm's conventions.
        #[schema(value_type = std::collections::BTreeMap<String, String>)]
        variables: Variables,
    },
    Over {
        /// The highest exit code. A failure without one counts as 1.
        exit_code: i32,
        /// How it ended, for people.
        why: String,
    },
}
