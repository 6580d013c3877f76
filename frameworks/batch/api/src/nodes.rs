//! The request that takes agents out of service, or returns them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A change of agents. It applies to all of them, or to none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeUpdate {
    /// Their hostnames, such as `node[1-4],gpu1`, or `ALL`.
    pub nodes: String,
    /// Their new state. Default: only the reason changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<WantedState>,
    /// Why they are out of service, in up to 500 characters. Only `resume` goes without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// What an operator wants of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum WantedState {
    /// No job starts there. Running jobs finish.
    Drain,
    /// No job starts there. Running jobs are killed, and requeued if they allow it.
    Down,
    /// Jobs start there again.
    Resume,
}
