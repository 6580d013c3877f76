//! Injects faults: wrong clocks, full disks and broken connections.

pub mod clock;
pub mod disk;
pub mod proxy;
