//! Tracks the outage of a database, and logs only its start and its end.

use std::sync::Mutex;

use crate::{Error, shared::lock, sql::record::Record};

pub(crate) struct Outage {
    /// The name of one record and of several.
    records: [&'static str; 2],
    destination: &'static str,
    reason: Mutex<Option<String>>,
}

impl Outage {
    pub(crate) fn new<R: Record>(destination: &'static str) -> Self {
        Self { records: [R::SINGULAR, R::PLURAL], destination, reason: Mutex::default() }
    }

    pub(crate) fn report(&self, error: &Error) {
        if lock(&self.reason).replace(error.to_string()).is_none() {
            tracing::warn!(%error, "{} are waiting for {}", self.records[1], self.destination);
        }
    }

    pub(crate) fn clear(&self) {
        if lock(&self.reason).take().is_some() {
            tracing::info!("{} accepts {} again", self.destination, self.records[1]);
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        lock(&self.reason).is_some()
    }

    pub(crate) fn describe(&self, waiting: u64, lost: u64) -> Option<String> {
        let reason = lock(&self.reason).clone()?;
        let (records, are) = if waiting == 1 { (self.records[0], "is") } else { (self.records[1], "are") };
        let loss = if lost == 0 { String::new() } else { format!(" ({lost} more lost)") };
        Some(format!("{waiting} {records} {are} waiting for {}{loss}: {reason}", self.destination))
    }
}
