//! The old forms of an update's fields. The SDK exports [`TaskStatus`], so its labels also hold these values in memory.

use super::form::{Contradiction, Form};
use crate::{
    Labels, TaskStatus,
    metering::{CPU_SYSTEM_MS, CPU_USER_MS, MEMORY_PEAK_BYTES, Usage},
};

const NODE_FAILURE: &str = "node_failure";

/// Adds the field `usage` to the labels of an update.
///
/// # Errors
/// A label has another value.
pub fn merge_usage(usage: Usage, labels: &mut Labels) -> Result<(), Contradiction> {
    Form::label("usage.cpu_user_ms", CPU_USER_MS).merge(&usage.cpu_user_ms, labels)?;
    Form::label("usage.cpu_system_ms", CPU_SYSTEM_MS).merge(&usage.cpu_system_ms, labels)?;
    Form::label("usage.memory_peak_bytes", MEMORY_PEAK_BYTES).merge(&usage.memory_peak_bytes, labels)
}

/// Adds the field `node_failure` to the labels of an update.
///
/// # Errors
/// The label has another value.
pub fn merge_node_failure(why: String, labels: &mut Labels) -> Result<(), Contradiction> {
    Form::label("node_failure", NODE_FAILURE).merge(&why, labels)
}

impl TaskStatus {
    /// Why the agent's prolog or epilog has failed. Unlike the exit code and the message, a job cannot influence this
    /// value.
    #[must_use]
    pub fn node_failure(&self) -> Option<&str> {
        self.labels.get(NODE_FAILURE).map(String::as_str)
    }

    /// Sets [`Self::node_failure`], unless the update has an earlier failure.
    pub fn add_node_failure(&mut self, why: String) {
        self.labels.entry(NODE_FAILURE.to_owned()).or_insert(why);
    }
}
