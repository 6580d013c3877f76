//! The start of a new leader, after a failover or a restore.

pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod unconfirmed;
