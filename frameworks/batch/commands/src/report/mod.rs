//! The commands that only read: `squeue`, `sinfo`, `sacct`, `sstat`, `seff`, `sreport`, `sshare`, `sprio` and `sdiag`.
//!
//! `layout` prints the columns of `squeue` and `sinfo`, and `table` prints the fields of `sacct` and `sstat`.

pub(crate) mod arguments;
pub(crate) mod entry;
pub(crate) mod format;
pub(crate) mod nodes;
pub(crate) mod partitions;
mod sacct;
mod sdiag;
mod seff;
mod sinfo;
mod sprio;
mod squeue;
pub(crate) mod sreport;
mod sshare;
mod sstat;
pub(crate) mod step_records;
mod steps;
pub(crate) mod users;

pub(crate) use sacct::sacct;
pub(crate) use sdiag::sdiag;
pub(crate) use seff::seff;
pub(crate) use sinfo::sinfo;
pub(crate) use sprio::sprio;
pub(crate) use squeue::squeue;
pub(crate) use sshare::sshare;
pub(crate) use sstat::sstat;
