//! The permanent records of jobs: one for each attempt, and one for elements that ended without starting.
//!
//! A record is derived from the stored job, so the end of an element costs no further write. Only an attempt that its
//! element no longer describes gets a stored object of its own. Nothing is forgotten before the database has confirmed
//! its record. A new leader sends all records again, and the database ignores the attempts that it has.

mod backlog;
mod coverage;
mod record;
mod select;
mod usage;

pub(crate) use backlog::Backlog;
pub(crate) use coverage::Coverage;
pub use coverage::Measurement;
pub use record::{Record, RecordKey};
pub use usage::months;
