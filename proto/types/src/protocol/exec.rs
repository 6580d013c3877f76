//! The size limits that agents and clients observe in `exec` and `cp` sessions, and when they transfer volumes.

/// The maximum number of bytes of input or output in one message.
pub const CHUNK_BYTES: usize = 64 << 10;

/// How many bytes of input a client may send ahead. Once this many bytes are waiting for the command to read them, the
/// client must stop sending.
pub const INPUT_BYTES_AHEAD: usize = 1 << 20;
