//! A file in which a task of a batch job tells its framework about its end. The last update has it as its `data`.

/// The name of the file in the sandbox.
pub const FILE: &str = ".termination";

/// A larger file is not reported.
pub const BYTES_MAX: usize = 8 << 10;
