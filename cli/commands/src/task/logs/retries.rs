//! Decides whether a followed output is tried again. An agent or a master that restarts comes back, but an unreadable
//! file stays so.

use proffer_client::outage::Outage;
use proffer_framework::operator::OperatorError;
use std::{
    mem,
    time::{Duration, Instant},
};

/// How long each outage of the agent or the master may last.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A stream that lasts this long has worked, even if its task was silent. An unreadable file fails sooner.
const WORKING_AFTER: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(super) struct Retries {
    outage: Outage,
    is_of_master: bool,
    has_worked: bool,
    was_open: bool,
}

impl Retries {
    pub(super) const fn new() -> Self {
        Self { outage: Outage::up_to(TIMEOUT), is_of_master: false, has_worked: false, was_open: false }
    }

    /// Notes that the stream works.
    pub(super) fn end(&mut self) {
        self.outage.end();
        self.has_worked = true;
    }

    /// `open_for` is the age of the stream that has failed, or zero if it did not open.
    pub(super) fn may_pass(&mut self, error: &OperatorError, open_for: Duration, now: Instant) -> bool {
        if !error.is_passing() {
            return false;
        }
        if open_for > WORKING_AFTER {
            self.end();
        }
        let is_open = !open_for.is_zero();
        if !self.has_worked {
            // The second attempt tells a broken connection from an unreadable file, whose stream opens again.
            let was_open = mem::replace(&mut self.was_open, is_open);
            self.has_worked = was_open && !is_open;
            return was_open != is_open;
        }
        // An agent can only return after the master has, so each gets the whole time.
        let is_of_master = matches!(error, OperatorError::Unreachable { .. } | OperatorError::NoLeader { .. });
        if mem::replace(&mut self.is_of_master, is_of_master) != is_of_master {
            self.outage.end();
        }
        self.outage.allows_retry(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BRIEF: Duration = Duration::from_secs(1);

    fn failed() -> OperatorError {
        OperatorError::Failed { message: String::new() }
    }

    #[test]
    fn a_silent_stream_is_tried_again_unless_it_never_opens_or_fails_twice() {
        let answers = |ages: &[Duration]| {
            let mut outage = Retries::new();
            ages.iter().map(|age| outage.may_pass(&failed(), *age, Instant::now())).collect::<Vec<_>>()
        };
        assert_eq!(answers(&[Duration::ZERO]), [false]);
        assert_eq!(answers(&[BRIEF, BRIEF]), [true, false]);
        assert_eq!(answers(&[BRIEF, Duration::ZERO, Duration::ZERO, BRIEF]), [true; 4]);
    }

    #[test]
    fn the_time_without_a_master_does_not_count_against_the_agent() {
        let mut outage = Retries::new();
        let mut now = Instant::now();
        outage.end();
        for error in [OperatorError::NoLeader { master: String::new() }, failed()] {
            assert!(outage.may_pass(&error, Duration::ZERO, now));
            now += TIMEOUT - BRIEF;
            assert!(outage.may_pass(&error, Duration::ZERO, now));
        }
        assert!(!outage.may_pass(&failed(), Duration::ZERO, now + BRIEF));
    }
}
