//! Small outputs that travel with a task's terminal update, so that its scheduler need not fetch them.

use crate::{TaskInfo, TaskStatus};

/// The label that is the old form of [`TaskInfo::reports_output`].
pub const REPORT_OUTPUT: &str = "proffer.report_output";

/// The label that holds [`TaskStatus::output`] in memory, because `TaskStatus` belongs to the SDK and keeps its shape.
/// No label on the wire has an empty name, and this one is never sent: masters of 0.2 would show it in lists.
const OUTPUT: &str = "";

/// In that label, each byte is the character of the same number, and this one separates the two outputs.
const SEPARATOR: char = '\u{100}';

/// Everything that a task wrote to standard output and standard error.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskOutput {
    /// Its standard output.
    pub stdout: Vec<u8>,
    /// Its standard error.
    pub stderr: Vec<u8>,
}

impl TaskOutput {
    /// The most bytes of both outputs together that an update carries.
    pub const BYTES_MAX: usize = 16 * 1024;

    /// Creates an output from its two parts.
    #[must_use]
    pub const fn new(stdout: Vec<u8>, stderr: Vec<u8>) -> Self {
        Self { stdout, stderr }
    }

    fn from_label(text: &str) -> Option<Self> {
        let bytes = |text: &str| text.chars().map(|char| u8::try_from(char).ok()).collect::<Option<Vec<u8>>>();
        let (stdout, stderr) = text.split_once(SEPARATOR)?;
        Some(Self::new(bytes(stdout)?, bytes(stderr)?))
    }

    fn to_label(&self) -> String {
        let [stdout, stderr] = [&self.stdout, &self.stderr].map(|bytes| bytes.iter().copied().map(char::from));
        stdout.chain([SEPARATOR]).chain(stderr).collect()
    }
}

impl TaskInfo {
    /// Whether the task requests [`TaskStatus::output`] in its terminal update.
    #[must_use]
    pub fn reports_output(&self) -> bool {
        self.options.report_output
    }

    /// Sets [`Self::reports_output`].
    pub fn set_report_output(&mut self, on: bool) {
        self.options.report_output = on;
    }
}

impl TaskStatus {
    /// The task's complete output, in the terminal update of a task that requested it.
    ///
    /// None: read the output from the sandbox. It is larger than [`TaskOutput::BYTES_MAX`], the update was delayed or
    /// sent again, or the executor, the agent or the master is older than version 0.3.
    #[must_use]
    pub fn output(&self) -> Option<TaskOutput> {
        TaskOutput::from_label(self.labels.get(OUTPUT)?)
    }

    /// Removes and returns [`Self::output`].
    pub fn take_output(&mut self) -> Option<TaskOutput> {
        TaskOutput::from_label(&self.labels.remove(OUTPUT)?)
    }

    /// Sets [`Self::output`], unless it is larger than [`TaskOutput::BYTES_MAX`].
    pub fn set_output(&mut self, output: &TaskOutput) {
        if output.stdout.len() + output.stderr.len() <= TaskOutput::BYTES_MAX {
            self.labels.insert(OUTPUT.to_owned(), output.to_label());
        }
    }
}
