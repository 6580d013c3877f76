//! The limits that agents and clients keep in sessions of `exec` and `cp`, and in transfers of volumes.

/// The most bytes of input or output in one message.
pub const CHUNK_BYTES: usize = 64 << 10;

/// The most bytes of input that a caller may send ahead of the command.
pub const INPUT_BYTES_AHEAD: usize = 1 << 20;
