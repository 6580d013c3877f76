//! A task's own limit on how much of its output is kept.

use crate::{TaskInfo, old_forms};

/// The environment variable with which an agent tells its executors the default of [`TaskInfo::keep_output_mib`].
/// Schedulers of earlier releases also set it in a task, in place of that field.
pub const KEEP_OUTPUT: &str = "PROFFER_KEEP_OUTPUT";

/// The value of [`KEEP_OUTPUT`] is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{KEEP_OUTPUT} must be a number of MiB from 1 to {max}, not {text:?}", max = u32::MAX)]
pub struct InvalidOutputLimit {
    text: String,
}

/// Reads a value of [`KEEP_OUTPUT`].
///
/// # Errors
/// The text is not a positive whole number.
pub fn parse_limit(text: &str) -> Result<u32, InvalidOutputLimit> {
    match text.trim().parse() {
        Ok(mebibytes) if mebibytes > 0 => Ok(mebibytes),
        _ => Err(InvalidOutputLimit { text: text.to_owned() }),
    }
}

impl TaskInfo {
    /// How many MiB of the task's stdout the agent keeps. The same limit applies separately to stderr. With `None`, the
    /// agent's setting applies.
    ///
    /// # Errors
    /// The task has a malformed [`KEEP_OUTPUT`].
    pub fn keep_output_mib(&self) -> Result<Option<u32>, InvalidOutputLimit> {
        self.options
            .keep_output_mib
            .map_or_else(|| old_forms::keep_output_mib(&self.command.environment), |kept| Ok(Some(kept)))
    }
}
