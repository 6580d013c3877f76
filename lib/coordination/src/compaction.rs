//! Decides when a log has grown enough to be replaced by a snapshot.

/// Below this a log is read in no time.
const BYTES_MIN: u64 = 1024 * 1024;

/// How much a log has grown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LogGrowth {
    /// The bytes of the last snapshot.
    snapshot: u64,
    /// The bytes appended since.
    appended: u64,
}

impl LogGrowth {
    pub(crate) fn append(&mut self, bytes: usize) {
        self.appended += bytes as u64;
    }

    pub(crate) fn compact(&mut self, bytes: usize) {
        *self = Self { snapshot: bytes as u64, appended: 0 };
    }

    pub(crate) const fn bytes(&self) -> u64 {
        self.snapshot + self.appended
    }

    /// Once as much was appended as the snapshot is large: writing snapshots then costs as much as appending does.
    pub(crate) fn is_due(&self) -> bool {
        self.appended > self.snapshot.max(BYTES_MIN)
    }
}
