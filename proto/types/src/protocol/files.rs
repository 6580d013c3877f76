//! Requests to list or read the files of a sandbox.

use crate::TaskKey;

/// A request for a file or directory in a task's sandbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileRequest {
    /// The task that owns the sandbox.
    pub key: TaskKey,
    /// The path, relative to the sandbox. It must not lead outside the sandbox. An empty path means the sandbox itself.
    pub path: String,
    /// Whether to list, read or follow the path.
    pub action: FileAction,
    /// The offset in bytes at which reading starts. A negative offset counts from the end.
    pub offset: i64,
    /// The maximum number of bytes to read. The default is unlimited.
    pub length: Option<u64>,
    /// Whether to read a task's output file, such as `stdout`, together with its rotated parts as one file. The offset
    /// then counts from the first byte that the task ever wrote to that output.
    pub whole: bool,
}

/// What to do with a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileAction {
    /// List a directory.
    List,
    /// Read a file up to its current end.
    Read,
    /// Read a file, and keep reading appended data until the task ends.
    Follow,
}

/// Asks an agent for files of a sandbox. The agent opens a new stream to the master, and sends its answer on that
/// stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenData {
    /// The agent sends this token as the first message of the new stream. The token tells the master which request the
    /// stream answers.
    pub token: String,
    /// The file request that the stream answers.
    pub request: FileRequest,
}
