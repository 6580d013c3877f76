//! Tracks which journal records would survive a crash of the machine.
//!
//! A written record survives a crash of the agent's process. Only a synced record survives a crash of the machine.
//! Executors and tasks die with the machine, so an effect for an executor or a task only waits until its record is
//! written. Masters and frameworks outlive the machine, so a message to a master waits until its record is synced.
//! Otherwise, a task that was reported as FINISHED could be reported as FAILED after a crash.

use crate::{Fact, LogIndex};

/// Counts the written and the synced records since the agent's process started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Durability {
    written: u64,
    /// The last written record that needs a sync.
    needs_sync: u64,
    /// The last record that is synced.
    synced: u64,
    /// The last record that the running sync covers, if a sync is running.
    running_sync: Option<u64>,
}

impl Durability {
    pub fn wrote(&mut self, fact: &Fact) {
        self.written += 1;
        if fact.should_be_synced() {
            self.needs_sync = self.written;
        }
    }

    /// Returns whether the caller must start a sync now. Only one sync runs at a time. All records that are written
    /// during a sync are covered by the next sync.
    pub fn begin_sync(&mut self) -> bool {
        let begin = self.running_sync.is_none() && self.needs_sync > self.synced;
        if begin {
            self.running_sync = Some(self.written);
        }
        begin
    }

    pub fn end_sync(&mut self) {
        self.synced = self.synced.max(self.running_sync.take().unwrap_or_default());
    }

    /// Records that everything written so far is synced.
    pub fn synced_all(&mut self) {
        self.synced = self.written;
    }

    /// Returns the number up to which the journal's records are safe. A message to a master may only depend on safe
    /// records.
    ///
    /// A record is safe once it is written, and neither that record nor an earlier one still waits for a sync.
    #[must_use]
    pub fn safe(&self) -> LogIndex {
        LogIndex(if self.needs_sync > self.synced { self.synced } else { self.written })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{FrameworkId, TaskId, TaskKey};

    fn end() -> Fact {
        Fact::FrameworkShutDown(FrameworkId::new("f").unwrap())
    }

    fn acknowledgement() -> Fact {
        let key = TaskKey { framework: FrameworkId::new("f").unwrap(), task: TaskId::new("t").unwrap() };
        Fact::UpdateAcknowledged { key, sequence: 1 }
    }

    #[test]
    fn records_that_need_no_sync_are_safe_once_written() {
        let mut durability = Durability::default();
        durability.wrote(&acknowledgement());
        assert_eq!(durability.safe(), LogIndex(1));
        assert!(!durability.begin_sync());
    }

    #[test]
    fn records_written_while_a_sync_is_under_way_wait_for_the_next() {
        let mut durability = Durability::default();
        durability.wrote(&acknowledgement());
        durability.wrote(&end());
        assert_eq!(durability.safe(), LogIndex(0));
        assert!(durability.begin_sync());
        durability.wrote(&end());
        durability.wrote(&acknowledgement());
        assert!(!durability.begin_sync(), "one is under way");
        durability.end_sync();
        assert_eq!(durability.safe(), LogIndex(2));
        assert!(durability.begin_sync());
        durability.end_sync();
        assert_eq!(durability.safe(), LogIndex(4));
        assert!(!durability.begin_sync());
    }

    #[test]
    fn a_sync_that_overtakes_one_under_way_counts() {
        let mut durability = Durability::default();
        durability.wrote(&end());
        assert!(durability.begin_sync());
        durability.wrote(&end());
        durability.synced_all();
        durability.end_sync();
        assert_eq!(durability.safe(), LogIndex(2));
    }
}
