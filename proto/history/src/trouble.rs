//! Remembers why a database fails, and logs only the start and the end of the failure.

use std::sync::Mutex;

use crate::Error;
use crate::shared::lock;

pub(crate) struct Trouble {
    destination: &'static str,
    reason: Mutex<Option<String>>,
}

impl Trouble {
    pub(crate) fn new(destination: &'static str) -> Self {
        Self { destination, reason: Mutex::default() }
    }

    pub(crate) fn report(&self, error: &Error) {
        if lock(&self.reason).replace(error.to_string()).is_none() {
            tracing::warn!(%error, "audit entries are waiting for {}", self.destination);
        }
    }

    pub(crate) fn clear(&self) {
        if lock(&self.reason).take().is_some() {
            tracing::info!("{} accepts audit entries again", self.destination);
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        lock(&self.reason).is_some()
    }

    pub(crate) fn describe(&self, waiting: u64, lost: u64) -> Option<String> {
        let reason = lock(&self.reason).clone()?;
        let subject = if waiting == 1 { "entry is" } else { "entries are" };
        let loss = if lost == 0 { String::new() } else { format!(" ({lost} more lost)") };
        Some(format!("{waiting} audit {subject} waiting for {}{loss}: {reason}", self.destination))
    }
}
