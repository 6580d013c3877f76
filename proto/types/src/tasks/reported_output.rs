//! Sends a task's output in the task's last status update, if the output is small. The scheduler then need not fetch
//! the output from the sandbox.

use crate::{TaskInfo, TaskStatus};

/// A key in the `details` of an event in the cluster's history.
///
/// Such an event stores the last lines of a task's stdout, followed by the last lines of its stderr, as one text. The
/// value for this key says how many of these lines come from stdout.
pub const STDOUT_LINES: &str = "stdout_lines";

/// The label that earlier releases used for [`TaskInfo::reports_output`].
pub const REPORT_OUTPUT: &str = "proffer.report_output";

/// The name of the label that holds [`TaskStatus::output`] in memory. The name is empty, so it cannot collide with a
/// label that arrives in a message.
///
/// `TaskStatus` cannot get a field for the output. The SDK exports the struct, so a new field would break the code of
/// users. The label is never sent, because masters of release 0.2 would show the output in their lists.
const OUTPUT: &str = "";

/// Separates stdout from stderr in the label [`OUTPUT`]. The label stores each byte of output as one character from
/// U+0000 to U+00FF. The separator is above that range, so no output contains it.
const SEPARATOR: char = '\u{100}';

/// A marker at the end of the label [`OUTPUT`]. It means that [`TaskOutput::has_files`] is true.
const HAS_FILES: char = '\u{101}';

/// Whether a file or directory with this name in a sandbox makes [`TaskOutput::has_files`] true. This is false for
/// hidden names, for `stdout` and `stderr`, and for rotated parts such as `stdout.1`.
#[must_use]
pub fn is_file_of_task(name: &str) -> bool {
    let rotated = name.rsplit_once('.').filter(|(_, number)| number.parse::<u32>().is_ok());
    let base = rotated.map_or(name, |(base, _)| base);
    !name.starts_with('.') && base != "stdout" && base != "stderr"
}

/// Everything that a task wrote to standard output and standard error.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TaskOutput {
    /// The task's standard output.
    pub stdout: Vec<u8>,
    /// The task's standard error.
    pub stderr: Vec<u8>,
    /// Whether the task's sandbox has any files other than stdout, stderr and hidden files.
    pub has_files: bool,
}

impl TaskOutput {
    /// The maximum combined size of stdout and stderr that a status update can carry, in bytes.
    pub const BYTES_MAX: usize = 16 * 1024;

    /// Creates an output from its two parts.
    #[must_use]
    pub const fn new(stdout: Vec<u8>, stderr: Vec<u8>) -> Self {
        Self { stdout, stderr, has_files: false }
    }

    /// Sets [`Self::has_files`].
    #[must_use]
    pub const fn with_files(mut self, has_files: bool) -> Self {
        self.has_files = has_files;
        self
    }

    fn from_label(text: &str) -> Option<Self> {
        let bytes = |text: &str| text.chars().map(|char| u8::try_from(char).ok()).collect::<Option<Vec<u8>>>();
        let (stdout, stderr) = text.trim_end_matches(HAS_FILES).split_once(SEPARATOR)?;
        Some(Self::new(bytes(stdout)?, bytes(stderr)?).with_files(text.ends_with(HAS_FILES)))
    }

    fn to_label(&self) -> String {
        let [stdout, stderr] = [&self.stdout, &self.stderr].map(|bytes| bytes.iter().copied().map(char::from));
        stdout.chain([SEPARATOR]).chain(stderr).chain(self.has_files.then_some(HAS_FILES)).collect()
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
    /// If this returns `None`, read the output from the sandbox. An update lacks the output if the output is larger
    /// than [`TaskOutput::BYTES_MAX`], if the update was delayed or resent, or if the executor, the agent or the master
    /// is older than release 0.3.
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
