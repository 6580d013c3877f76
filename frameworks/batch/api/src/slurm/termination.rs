//! What the first task of a job knows at its end. Its last update carries this, so an outage cannot lose it.

use proto_types::TaskStatus;
use serde::{Deserialize, Serialize};

/// The most characters that are kept of the reason for a failed start.
const FAILURE_TEXT_MAX: usize = 1000;

/// The content of [`proto_types::termination::FILE`]. The job's owner can write that file, so nothing here may reduce a bill.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TerminationReport {
    pub release: Release,
    /// Whether the batch framework has not confirmed the last changes of steps.
    pub has_unreported_steps: bool,
    pub failure: Option<ScriptFailure>,
}

/// What the job's other agents said when they were told that its script had ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Release {
    /// There are none, or one did not answer.
    #[default]
    Unanswered,
    /// The tasks on all of them were undisturbed.
    Confirmed,
    /// Something was already stopping one of their tasks.
    Refused,
}

/// Why a supervisor could not start or complete its script.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptFailure {
    pub message: String,
    /// Whether the failure came before the script's start, so that another agent may try.
    pub is_unstarted: bool,
}

impl ScriptFailure {
    #[must_use]
    pub fn new(message: &str, is_unstarted: bool) -> Self {
        Self { message: message.chars().take(FAILURE_TEXT_MAX).collect(), is_unstarted }
    }
}

impl TerminationReport {
    /// The report in a task's last update. Most tasks have nothing to report, and agents of release 0.5 send nothing.
    pub fn of(status: &TaskStatus) -> Self {
        if status.data.is_empty() {
            return Self::default();
        }
        let mut report: Self = serde_json::from_slice(&status.data).unwrap_or_default();
        report.failure = report.failure.map(|failure| ScriptFailure::new(&failure.message, failure.is_unstarted));
        report
    }
}
