//! One entry of the audit log, and the limits on its texts.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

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
    /// Unique in all databases. [`History::record`](crate::History::record) sets it if it is empty.
    pub id: String,
    /// Milliseconds since the Unix epoch. [`History::record`](crate::History::record) sets it if it is 0.
    pub time_ms: u64,
    /// The role that recorded the entry, for example `master 10.0.0.5:5050`.
    pub server: String,
    /// The caller, for example `user:alice`.
    pub principal: String,
    /// The caller's network address.
    pub address: String,
    /// The requested action.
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

impl Entry {
    /// Makes the entry fit both databases.
    pub(crate) fn normalized(self) -> Self {
        Self {
            id: fit(self.id, TEXT_BYTES_MAX),
            time_ms: signed(self.time_ms).unsigned_abs(),
            server: fit(self.server, TEXT_BYTES_MAX),
            principal: fit(self.principal, TEXT_BYTES_MAX),
            address: fit(self.address, TEXT_BYTES_MAX),
            action: fit(self.action, TEXT_BYTES_MAX),
            object: fit(self.object, OBJECT_BYTES_MAX),
            result: fit(self.result, TEXT_BYTES_MAX),
            message: fit(self.message, MESSAGE_BYTES_MAX),
            reporter: fit(self.reporter, TEXT_BYTES_MAX),
        }
    }

    /// Total size of the texts, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let Self { id, time_ms: _, server, principal, address, action, object, result, message, reporter } = self;
        [id, server, principal, address, action, object, result, message, reporter].map(String::len).iter().sum()
    }

    /// An entry that reports a gap in the log.
    pub(crate) fn loss(server: String, message: String) -> Self {
        let (action, object, result) = ("record".into(), "audit log".into(), "failed".into());
        Self { time_ms: now_ms(), server, action, object, result, message, ..Self::default() }
    }
}

fn fit(mut text: String, bytes_max: usize) -> String {
    if text.contains('\0') {
        text = without_nul(&text);
    }
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max - '…'.len_utf8()));
        text.push('…');
        text.shrink_to_fit();
    }
    text
}

/// PostgreSQL cannot store NUL in a text.
pub(crate) fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

/// Both databases have only signed integers.
pub(crate) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

pub(crate) fn now_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}
