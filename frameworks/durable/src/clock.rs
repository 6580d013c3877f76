//! What time it is.

use proto_types::{
    Now,
    time::{Monotonic, Wall},
};
use std::{
    sync::OnceLock,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

#[must_use]
pub fn now() -> Now {
    static START: OnceLock<Instant> = OnceLock::new();
    let monotonic = Monotonic(START.get_or_init(Instant::now).elapsed());
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Now { monotonic, wall: Wall(u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)) }
}
