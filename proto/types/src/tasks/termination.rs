//! The termination file, in which the task of a batch job tells the framework how the task has ended. The task's
//! terminal update carries the file's content in the field `data`.

/// The name of the file in the sandbox.
pub const FILE: &str = ".termination";

/// The maximum size of the file, in bytes. A larger file is not reported.
pub const BYTES_MAX: usize = 8 << 10;
