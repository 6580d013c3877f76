//! Decides how long a command that follows something waits for a server that is away.
//!
//! A single request waits for a failover by itself, in [`crate::discovery::Retry`]. This is for the loop around it.

use std::time::{Duration, Instant};

/// The current outage of one server, if it has one.
#[derive(Debug, Clone, Copy)]
pub struct Outage {
    limit: Duration,
    since: Option<Instant>,
}

/// What a failed attempt means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// An outage has begun. The command says so once, and tries again.
    Begins,
    Continues,
    GiveUp,
}

impl Outage {
    /// Each outage gets this whole time, because work may last for months and meet many outages.
    #[must_use]
    pub const fn up_to(limit: Duration) -> Self {
        Self { limit, since: None }
    }

    /// For commands that run until the user interrupts them.
    #[must_use]
    pub const fn unlimited() -> Self {
        Self::up_to(Duration::MAX)
    }

    /// Records that the server has answered.
    pub const fn end(&mut self) {
        self.since = None;
    }

    /// Whether the latest attempt has failed.
    #[must_use]
    pub const fn is_ongoing(&self) -> bool {
        self.since.is_some()
    }

    /// Records a failure for which a retry can help.
    pub fn record_failure(&mut self, now: Instant) -> Verdict {
        let Some(since) = self.since else {
            self.since = Some(now);
            return Verdict::Begins;
        };
        if now.duration_since(since) < self.limit { Verdict::Continues } else { Verdict::GiveUp }
    }

    /// Records such a failure, and returns whether to try again.
    pub fn allows_retry(&mut self, now: Instant) -> bool {
        self.record_failure(now) != Verdict::GiveUp
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_is_announced_once_and_has_the_whole_limit() {
        let start = Instant::now();
        let at = |second| start + Duration::from_secs(second);
        let mut outage = Outage::up_to(Duration::from_secs(60));
        assert_eq!(outage.record_failure(at(100)), Verdict::Begins);
        assert_eq!(outage.record_failure(at(159)), Verdict::Continues);
        outage.end();
        assert!(!outage.is_ongoing());
        assert_eq!(outage.record_failure(at(500)), Verdict::Begins);
        assert_eq!(outage.record_failure(at(559)), Verdict::Continues);
        assert_eq!(outage.record_failure(at(560)), Verdict::GiveUp);
    }
}
