//! The time that the agent passes to its core.

use proto_types::{
    Now,
    time::{Monotonic, Wall},
};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Both clocks, as the core knows them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock(Instant);

impl Clock {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn now(self) -> Now {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Now { monotonic: Monotonic(self.0.elapsed()), wall: Wall(u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)) }
    }
}
