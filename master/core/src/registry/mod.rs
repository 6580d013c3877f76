//! The master's stored state: recovery, snapshots, and registries that were restored or lost.

pub(crate) mod access;
pub(crate) mod adoption;
pub(crate) mod backup;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod servers;
