//! The fields of a status update that earlier releases sent as labels.
//!
//! In memory, the current release still keeps these values in the labels of [`TaskStatus`]. The SDK exports that
//! struct, so a new field would break the code of users.

use super::form::{Contradiction, Form};
use crate::{
    Labels, TaskStatus,
    metering::{CPU_SYSTEM_MS, CPU_USER_MS, MEMORY_PEAK_BYTES, Usage},
};

const NODE_FAILURE: &str = "node_failure";

/// Copies the protocol's field `usage` into the labels of a status update.
///
/// # Errors
/// One of the labels already exists with a different value.
pub fn merge_usage(usage: Usage, labels: &mut Labels) -> Result<(), Contradiction> {
    Form::label("usage.cpu_user_ms", CPU_USER_MS).merge(&usage.cpu_user_ms, labels)?;
    Form::label("usage.cpu_system_ms", CPU_SYSTEM_MS).merge(&usage.cpu_system_ms, labels)?;
    Form::label("usage.memory_peak_bytes", MEMORY_PEAK_BYTES).merge(&usage.memory_peak_bytes, labels)
}

/// Copies the protocol's field `node_failure` into the labels of a status update.
///
/// # Errors
/// The label already exists with a different value.
pub fn merge_node_failure(why: String, labels: &mut Labels) -> Result<(), Contradiction> {
    Form::label("node_failure", NODE_FAILURE).merge(&why, labels)
}

impl TaskStatus {
    /// If the agent's prolog or epilog has failed, returns the reason. These are the scripts that the agent runs before
    /// and after a job.
    ///
    /// Use this value to decide whether the machine is at fault. A job can fake its exit code and influence the
    /// update's message, but it cannot influence this value.
    #[must_use]
    pub fn node_failure(&self) -> Option<&str> {
        self.labels.get(NODE_FAILURE).map(String::as_str)
    }

    /// Sets [`Self::node_failure`], unless it is already set.
    pub fn add_node_failure(&mut self, why: String) {
        self.labels.entry(NODE_FAILURE.to_owned()).or_insert(why);
    }
}
