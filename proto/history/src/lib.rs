//! Stores the audit log.
//!
//! Every process writes its entries to a local SQLite file. Processes copy entries between their files with
//! [`History::push`] and [`History::pull`]. If PostgreSQL is configured, a background task copies the file there too.
//! Copying is safe to repeat, because every entry has a unique id and a database ignores ids that it already has.

mod database;
mod entry;
mod error;
mod exchange;
mod filter;
mod history;
mod local;
mod postgres;
mod queue;
mod retention;
mod schema;
mod settings;
mod shared;
mod spool;
mod trouble;
mod writer;

pub use entry::{Entry, MESSAGE_BYTES_MAX, OBJECT_BYTES_MAX, TEXT_BYTES_MAX};
pub use error::Error;
pub use exchange::{Batch, Peer};
pub use filter::Filter;
pub use history::History;
pub use settings::Settings;
