//! The commands that only read: `squeue`, `sinfo`, `sacct`, `sstat` and `seff`.
//!
//! `layout` prints the columns of `squeue` and `sinfo`, and `table` prints the fields of `sacct` and `sstat`.

pub(crate) mod arguments;
pub(crate) mod entry;
pub(crate) mod json;
mod layout;
pub(crate) mod nodes;
pub(crate) mod notation;
mod sacct;
mod sacct_fields;
mod seff;
mod sinfo;
mod sinfo_columns;
mod squeue;
mod squeue_columns;
mod sstat;
pub(crate) mod step_records;
mod steps;
mod table;
pub(crate) mod users;

pub(crate) use sacct::sacct;
pub(crate) use seff::seff;
pub(crate) use sinfo::sinfo;
pub(crate) use squeue::squeue;
pub(crate) use sstat::sstat;
