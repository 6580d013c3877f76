//! Describes the shell line of a job with output files, so that an agent can start the command without a shell.
//!
//! The description is a comment at the start of the line. Containers and earlier agents run the rest.

use proto_types::old_forms::REDIRECTION_COMMENT;
use serde::{Deserialize, Serialize};

/// Longer lines get no description, which could take them over the limit of an argument.
const LINE_BYTES_MAX: usize = 8 << 10;

/// All that such a line does. An agent that does not know a field runs the line.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Redirection {
    /// The command, or the arguments of the script.
    pub command: Vec<String>,
    /// Whether the script in [`crate::slurm::SCRIPT`] runs, as [`Self::SCRIPT_FILE`].
    pub has_script: bool,
    /// The working directory. Default: the sandbox.
    pub directory: Option<String>,
    /// The file for standard output. Default: the task's own.
    pub output: Option<String>,
    /// The file for standard error. Default: as `output`.
    pub error: Option<String>,
}

impl Redirection {
    /// The name of the script in the sandbox.
    pub const SCRIPT_FILE: &str = "job-script";

    #[must_use]
    pub fn of(line: &str) -> Option<Self> {
        serde_json::from_str(line.strip_prefix(REDIRECTION_COMMENT)?.split_once('\n')?.0).ok()
    }

    /// Puts the description before its line. None: the line is too long.
    pub fn before(&self, line: &str) -> Option<String> {
        let text = serde_json::to_string(self).ok().filter(|_| line.len() <= LINE_BYTES_MAX)?;
        Some(format!("{REDIRECTION_COMMENT}{text}\n{line}"))
    }
}
