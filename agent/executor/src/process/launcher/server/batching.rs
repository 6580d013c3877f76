//! Batches records for the executor. While short tasks follow each other, a start is sent together with the next exit,
//! which halves the messages between launcher, executor and agent.

use proffer_proto::storage::v1::{LauncherRecord, launcher_record::Record};
use std::time::{Duration, Instant};

/// For so long after an end, further news waits for the next end.
pub(crate) const DELAY_MS: u16 = 5;

#[derive(Debug, Default)]
pub(crate) struct Batching {
    ended: Option<Instant>,
}

impl Batching {
    /// Notes what has just happened, and returns whether the executor is told everything now.
    pub(crate) fn is_due(&mut self, fresh: &[LauncherRecord], now: Instant) -> bool {
        if fresh.iter().any(|one| matches!(one.record, Some(Record::Exited(_) | Record::Failed(_)))) {
            self.ended = Some(now);
            return true;
        }
        self.ended.take_if(|ended| now >= *ended + Duration::from_millis(DELAY_MS.into()));
        self.ended.is_none()
    }

    /// Whether news may be waiting, so that the launcher must look again within [`DELAY_MS`].
    pub(crate) const fn is_holding(&self) -> bool {
        self.ended.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::storage::v1::{ProcessExited, ProcessStarted};

    #[test]
    fn a_start_waits_only_shortly_after_an_end() {
        let start = [LauncherRecord { record: Some(Record::Started(ProcessStarted::default())) }];
        let end = [LauncherRecord { record: Some(Record::Exited(ProcessExited::default())) }];
        let (mut batching, now) = (Batching::default(), Instant::now());
        assert!(batching.is_due(&start, now) && batching.is_due(&end, now));
        assert!(!batching.is_due(&start, now) && batching.is_holding());
        assert!(batching.is_due(&[], now + Duration::from_millis(DELAY_MS.into())) && !batching.is_holding());
    }
}
