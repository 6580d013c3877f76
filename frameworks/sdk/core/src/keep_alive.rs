//! Shows the master that a named framework's scheduler is alive, so that no standby scheduler takes over.

use crate::{Effect, Session, outgoing::Outgoing};
use proto_types::{stored_state::KEEP_ALIVE_INTERVAL, time::Monotonic};

impl Session {
    /// Sends a `KeepAlive` call if one is due. The shell calls this after each of the scheduler's handlers.
    ///
    /// A tick normally triggers the `KeepAlive`. But the session gets no ticks while the scheduler works through a long
    /// batch of events.
    pub fn keep_alive(&mut self, now: Monotonic) -> Vec<Effect> {
        self.now = now;
        if self.link.is_open() {
            self.keep_alive_if_due();
        }
        std::mem::take(&mut self.out)
    }

    pub(crate) fn keep_alive_due(&self) -> Option<Monotonic> {
        self.config.by_name.then(|| self.calls.sent_at + KEEP_ALIVE_INTERVAL)
    }

    pub(crate) fn keep_alive_if_due(&mut self) {
        if self.keep_alive_due().is_some_and(|due| due <= self.now) {
            self.send(Outgoing::KeepAlive);
        }
    }
}
