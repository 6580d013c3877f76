//! One entry of the audit log, and the limits on its texts.

mod filter;
mod table;

use serde::{Deserialize, Serialize};

pub use self::filter::Filter;

pub const MESSAGE_BYTES_MAX: usize = 2048;
pub const OBJECT_BYTES_MAX: usize = 1024;
pub const TEXT_BYTES_MAX: usize = 256;

/// One action that somebody took or tried.
///
/// A text over its size limit is cut and ends with `…`. A NUL character becomes U+FFFD.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Unique in all databases. [`Log::record`](crate::Log::record) sets it if it is empty.
    pub id: String,
    /// Milliseconds since the Unix epoch. [`Log::record`](crate::Log::record) sets it if it is 0.
    pub time_ms: u64,
    /// The role that recorded the entry, for example `master 10.0.0.5:5050`.
    pub server: String,
    /// The caller, for example `user:alice`.
    pub principal: String,
    pub address: String,
    pub action: String,
    pub object: String,
    /// `done`, `refused` or `failed`.
    pub result: String,
    /// Details, such as the reason for a refusal.
    pub message: String,
    /// The principal that handed the entry to the master. May be empty.
    pub reporter: String,
}
