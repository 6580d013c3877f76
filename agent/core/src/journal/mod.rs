//! The content of the journal: facts, snapshots, recovery, and which records are durable.

pub(crate) mod durability;
pub mod fact;
pub(crate) mod recover;
mod snapshot;
