//! The size limits that agents and clients observe in `exec` and `cp` sessions, and when they transfer volumes.

/// The maximum number of bytes of input or output in one message.
pub const CHUNK_BYTES: usize = 64 << 10;

/// The maximum number of input bytes that a client may have sent but the command has not read yet.
pub const INPUT_BYTES_AHEAD: usize = 1 << 20;
