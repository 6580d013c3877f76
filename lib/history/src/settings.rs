//! Where a log is stored, and for how long.

use std::{fmt, path::PathBuf, time::Duration};

use crate::sql::record::now_ms;

#[derive(Clone)]
pub struct Settings {
    pub file: PathBuf,
    /// URL of a PostgreSQL database that gets a copy of every entry. It may hold a password, so `Debug` hides it.
    pub postgres: Option<String>,
    /// Maximum age of an entry, in the local file and in PostgreSQL.
    pub keep: Duration,
    /// Limit of the local file: a number of entries for the audit log, and bytes for events. It does not apply to
    /// PostgreSQL.
    ///
    /// Records that PostgreSQL has not got yet may exceed it by the same amount again, and at least by 100,000.
    pub size_max: u64,
}

impl Settings {
    /// The time of the oldest entry to keep, in milliseconds since the Unix epoch.
    pub(crate) fn oldest_ms(&self) -> u64 {
        now_ms().saturating_sub(u64::try_from(self.keep.as_millis()).unwrap_or(u64::MAX))
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Settings")
            .field("file", &self.file)
            .field("postgres", &self.postgres.as_ref().map(|_| "<hidden>"))
            .field("keep", &self.keep)
            .field("size_max", &self.size_max)
            .finish()
    }
}
