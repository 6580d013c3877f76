//! `POST /v2/dry-run`: a framework says where it would replace the tasks of some agents.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

pub const PATH: &str = "/v2/dry-run";
/// The path in 0.2. The commands ask it, because frameworks that were written for 0.2 know no other.
pub const OLD_PATH: &str = "/v2/rehearsal";

/// The question of a dry run.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DryRunRequest {
    /// The ids of the agents that are taken away.
    pub without: Vec<String>,
    /// What other frameworks take, as text, by the agent's id.
    #[serde(default)]
    pub taken: BTreeMap<String, String>,
    /// Whether running jobs may finish.
    #[serde(default)]
    pub let_jobs_finish: bool,
}

/// The answer of a dry run.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DryRunResponse {
    /// The affected tasks.
    pub tasks: Vec<Decision>,
}

/// What a framework would do with a task. Without an agent and a reason, the task needs no replacement.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Decision {
    /// The task's id.
    pub task: String,
    /// The id of the replacement's agent. Empty if there is no replacement.
    pub agent: String,
    /// What the replacement takes there, as text.
    pub resources: String,
    /// Why the task has no place to go. Empty if it has one.
    pub reason: String,
    /// Whether the task stops before its replacement starts, although the framework moves tasks itself.
    pub stops_first: bool,
}
