//! Helpers that all tests use.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use history::{AuditLog, Entry, Filter, Settings};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions, Connection, Executor};

pub(crate) fn settings(file: &Path) -> Settings {
    Settings { file: file.to_owned(), postgres: None, keep: Duration::MAX, size_max: u64::MAX }
}

pub(crate) fn start(file: &Path) -> AuditLog {
    AuditLog::start(settings(file)).unwrap()
}

/// Records one entry per number, with the number as its object.
pub(crate) fn record(history: &AuditLog, numbers: Range<u32>) {
    numbers.for_each(|number| history.record(Entry { object: number.to_string(), ..Entry::default() }));
}

pub(crate) async fn everything(history: &AuditLog) -> Vec<Entry> {
    history.query(&Filter { limit: u32::MAX, ..Filter::default() }).await.unwrap()
}

/// The sorted numbers that [`record`] gave to the entries.
pub(crate) async fn numbers(history: &AuditLog) -> Vec<u32> {
    let mut numbers: Vec<u32> = everything(history).await.iter().map(|entry| entry.object.parse().unwrap()).collect();
    numbers.sort_unstable();
    numbers
}

/// Polls until a background task has made the condition true.
pub(crate) async fn eventually(condition: impl AsyncFn() -> bool) {
    harness::wait::until("the condition holds", async || condition().await.then_some(())).await.unwrap();
}

/// Changes a SQLite file from outside.
pub(crate) async fn execute(file: &Path, statement: &'static str) {
    let mut connection = SqliteConnectOptions::new().filename(file).connect().await.unwrap();
    connection.execute(statement).await.unwrap();
    connection.close().await.unwrap();
}
