//! One entry of the audit log, and the limits on its texts.

mod filter;
mod table;

use serde::{Deserialize, Serialize};

pub use self::filter::Filter;

/// Size limit of [`Entry::message`], in bytes.
pub const MESSAGE_BYTES_MAX: usize = 2048;
/// Size limit of [`Entry::object`], in bytes.
pub const OBJECT_BYTES_MAX: usize = 1024;
/// Size limit of every other text of an [`Entry`], in bytes.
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
    /// The caller's network address.
    pub address: String,
    pub action: String,
    /// The target of the action.
    pub object: String,
    /// `done`, `refused` or `failed`.
    pub result: String,
    /// Details, such as the reason for a refusal.
    pub message: String,
    /// The principal that handed the entry to the master. May be empty.
    pub reporter: String,
}
