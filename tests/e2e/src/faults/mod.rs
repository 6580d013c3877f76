//! Injects faults: full disks and broken connections.

pub mod disk;
pub mod proxy;
