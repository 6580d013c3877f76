//! Spreading instances evenly again: `/v2/rebalance`. Marathon has no such route.

use serde::{Deserialize, Serialize};

/// The answer to `POST /v2/rebalance/{path}`. The leader plans again before each move.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RebalancePlan {
    pub moves: Vec<Move>,
    /// Whether there are more moves than the answer lists.
    pub more: bool,
    pub skipped: Vec<Skipped>,
    pub max_per_hour: u32,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Move {
    /// The id of the app or pod.
    pub id: String,
    pub task: String,
    /// The hostname of the present agent.
    pub from: String,
    pub from_agent_id: String,
    /// The hostname of the new agent.
    pub to: String,
    pub to_agent_id: String,
}

/// An app or pod that is never moved.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Skipped {
    pub id: String,
    pub reason: String,
}
