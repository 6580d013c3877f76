//! Stores the audit log and the events of the cluster, each in a [`Log`] of its own.
//!
//! Every process writes its entries to a local SQLite file. Processes copy entries between their files with
//! [`Log::push`] and [`Log::pull`]. If PostgreSQL is configured, a background task copies the file there too.
//! Copying is safe to repeat, because every entry has a unique id and a database ignores ids that it already has.
//!
//! The [`JobStore`] keeps the batch framework's records in the same databases, without any limit of age or size.
//! Its files are copied in the same way, and so are those of the [`JobArchive`], which keeps whole jobs for a while.

mod archive;
mod audit;
mod error;
mod event;
mod exchange;
mod jobs;
mod log;
mod outage;
mod postgres;
mod queue;
mod retention;
mod settings;
mod shared;
mod sql;
mod sqlite;
mod writer;

pub use archive::{ArchiveFilter, ArchivedJob, JobArchive};
pub use audit::{Entry, Filter, MESSAGE_BYTES_MAX, OBJECT_BYTES_MAX, TEXT_BYTES_MAX};
pub use error::{Error, InvalidUrl};
pub use event::{Audience, Event, EventFilter, Subject};
pub use exchange::{Batch, Peer};
pub use jobs::{JobFilter, JobKey, JobNumber, JobRecord, JobStore, JobUsage};
pub use log::{AuditLog, EventLog, Log};
pub use settings::Settings;
