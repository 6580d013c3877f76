//! The time during which a leader may act without hearing from ZooKeeper.

use proto_types::time::Monotonic;
use std::time::Duration;

/// A client that is cut off only notices that long after ZooKeeper has elected another leader. So the leader keeps its
/// own time. The lease starts when the last answered request was sent.
#[derive(Debug, Clone, Copy)]
pub struct Lease {
    length: Duration,
    check_interval: Duration,
    renewed: Monotonic,
    last_check: Monotonic,
}

impl Lease {
    #[must_use]
    pub fn new(session_timeout: Duration, now: Monotonic) -> Self {
        Self { length: session_timeout * 2 / 3, check_interval: session_timeout / 6, renewed: now, last_check: now }
    }

    pub fn renew(&mut self, sent: Monotonic) {
        self.renewed = self.renewed.max(sent);
    }

    #[must_use]
    pub fn is_over(&self, now: Monotonic) -> bool {
        now >= self.end()
    }

    #[must_use]
    pub fn end(&self) -> Monotonic {
        self.renewed + self.length
    }

    /// Returns true if the periodic check of the candidate's node is due, and schedules the next one. Other requests do
    /// not replace the check, because their answers do not show that the node is gone.
    pub fn take_due_check(&mut self, now: Monotonic) -> bool {
        let due = now >= self.last_check + self.check_interval;
        if due {
            self.last_check = now;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn the_lease_starts_when_an_answered_request_was_sent() {
        let mut lease = Lease::new(Duration::from_secs(12), at(100));
        assert!(!lease.is_over(at(107)));
        assert!(lease.is_over(at(108)));
        assert!(!lease.take_due_check(at(101)));
        assert!(lease.take_due_check(at(102)));
        assert!(!lease.take_due_check(at(103)), "one is under way");
        lease.renew(at(102));
        lease.renew(at(101));
        assert!(!lease.is_over(at(109)));
        assert!(lease.is_over(at(110)));
        lease.renew(at(104));
        assert!(lease.take_due_check(at(104)), "whatever else is asked");
    }
}
