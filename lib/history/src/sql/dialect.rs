//! The two SQL dialects, and the statements that insert and remove records in SQLite.

use serde_json::Value;
use sqlx::{AnyConnection, AssertSqlSafe};

use super::record::{Record, signed};

/// Most entries that one statement removes, so that writers never wait long.
pub(crate) const REMOVAL_STEP: u64 = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Sqlite,
    Postgres,
}

/// The entries that are not older than `oldest_ms`, if any. As one JSON parameter, any number fits one statement.
pub(crate) fn rows<R: Record>(entries: &[R], oldest_ms: u64) -> Option<String> {
    let rows: Vec<Value> = entries.iter().filter(|entry| entry.time_ms() >= oldest_ms).map(R::to_row).collect();
    (!rows.is_empty()).then(|| Value::Array(rows).to_string())
}

/// Inserts the entries that are new and not older than `oldest_ms`. Returns their number.
pub(crate) async fn insert<R: Record>(
    connection: &mut AnyConnection,
    source: &str,
    entries: &[R],
    oldest_ms: u64,
) -> sqlx::Result<u64> {
    let Some(rows) = rows(entries, oldest_ms) else { return Ok(0) };
    let statement = R::insertion(Dialect::Sqlite, "json_each($2) WHERE true ORDER BY key");
    let query = sqlx::query(AssertSqlSafe(statement)).bind(source).bind(rows);
    Ok(query.execute(connection).await?.rows_affected())
}

/// Removes one step of entries older than `oldest_ms`. Returns their number.
pub(crate) async fn remove_old<R: Record>(connection: &mut AnyConnection, oldest_ms: u64) -> sqlx::Result<u64> {
    let table = R::TABLE;
    let statement =
        format!("DELETE FROM {table} WHERE rowid IN (SELECT rowid FROM {table} WHERE time_ms < $1 LIMIT $2)");
    let query = sqlx::query(AssertSqlSafe(statement)).bind(signed(oldest_ms)).bind(signed(REMOVAL_STEP));
    Ok(query.execute(connection).await?.rows_affected())
}
