//! A file in which a batch job's task tells its framework how it has ended. The terminal update carries the content as
//! its `data`.

/// The name of the file in the sandbox.
pub const FILE: &str = ".termination";

/// The maximum size of the file, in bytes. A larger file is not reported.
pub const BYTES_MAX: usize = 8 << 10;
