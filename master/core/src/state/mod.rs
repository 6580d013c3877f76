//! Building blocks of the master's state that all tables share, and the invariants across the tables.

pub(crate) mod accounting;
pub(crate) mod cluster;
pub(crate) mod collections;
pub(crate) mod ids;
pub(crate) mod invariants;
pub(crate) mod timers;
