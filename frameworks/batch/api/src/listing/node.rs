//! An agent as `sinfo` shows it.

use super::Amounts;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Node {
    pub name: String,
    pub state: NodeState,
    /// All its resources.
    pub total: Amounts,
    /// The resources that tasks of any framework use.
    pub used: Amounts,
    /// Its custom resources by name: the whole amount, and the part in use.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub custom: BTreeMap<String, (u64, u64)>,
    /// The busy processors of its whole machine, in thousandths. Absent if they are not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load_milli: Option<u64>,
    /// Its disk in MiB.
    pub disk: u64,
    /// Its attributes as `NAME=VALUE`, which is how `--constraint` takes them.
    pub features: Vec<String>,
    /// When it connected or was lost, in milliseconds since 1970.
    pub since_ms: u64,
    /// The partitions that it belongs to. Empty if the cluster has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<String>,
    /// Why an operator, a prolog, an epilog or a condition keeps jobs away from it. Absent if none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<NodeReason>,
    /// Whether it is only down because an operator says so, and still answers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_set_down: bool,
}

/// Why an agent is out of service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeReason {
    /// One line for people.
    pub text: String,
    /// Who gave the reason.
    pub user: String,
    /// When, in milliseconds since 1970.
    pub since_ms: u64,
}

impl Node {
    /// Why the agent takes no jobs. None if it does.
    #[must_use]
    pub fn reason_text(&self) -> Option<&str> {
        self.reason.as_ref().map(|reason| reason.text.as_str()).or(self.state.reason())
    }
}

/// The state of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NodeState {
    /// It is not connected to the master, or an operator has set it down.
    Down,
    /// It is out of service and still has tasks.
    Draining,
    /// It is out of service and has no tasks.
    Drained,
    /// Some of its cpus are in use.
    Mixed,
    /// All its cpus are in use.
    Allocated,
    /// None of its cpus are in use.
    Idle,
}

impl NodeState {
    /// Slurm's long and short name.
    #[must_use]
    pub const fn names(self) -> [&'static str; 2] {
        match self {
            Self::Down => ["down", "down"],
            Self::Draining => ["draining", "drng"],
            Self::Drained => ["drained", "drain"],
            Self::Mixed => ["mixed", "mix"],
            Self::Allocated => ["allocated", "alloc"],
            Self::Idle => ["idle", "idle"],
        }
    }

    /// Why the agent takes no jobs. None if it does.
    #[must_use]
    pub const fn reason(self) -> Option<&'static str> {
        match self {
            Self::Down => Some("Not responding"),
            Self::Draining | Self::Drained => Some("Out of service"),
            Self::Mixed | Self::Allocated | Self::Idle => None,
        }
    }
}
