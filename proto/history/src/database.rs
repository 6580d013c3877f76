//! The statements that SQLite and PostgreSQL have in common.

use serde_json::Value;
use sqlx::{AnyConnection, AssertSqlSafe};

use crate::record::{Record, signed};

/// Most entries that one statement removes, so that writers never wait long.
pub(crate) const REMOVAL_STEP: u64 = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Sqlite,
    Postgres,
}

/// Inserts the entries that are new and not older than `oldest_ms`. Returns their number.
pub(crate) async fn insert<R: Record>(
    connection: &mut AnyConnection,
    dialect: Dialect,
    source: &str,
    entries: &[R],
    oldest_ms: u64,
) -> sqlx::Result<u64> {
    let rows: Vec<Value> = entries.iter().filter(|entry| entry.time_ms() >= oldest_ms).map(R::to_row).collect();
    if rows.is_empty() {
        return Ok(0);
    }
    let input = match dialect {
        Dialect::Sqlite => "json_each($2) WHERE true ORDER BY key",
        // Several processes insert the same entries at once. A common order prevents deadlocks.
        Dialect::Postgres => "jsonb_array_elements(CAST($2 AS jsonb)) ORDER BY 1",
    };
    // One JSON parameter lets one prepared statement insert any number of rows.
    let statement = R::insertion(dialect, input);
    let query = sqlx::query(AssertSqlSafe(statement)).bind(source).bind(Value::Array(rows).to_string());
    Ok(query.execute(connection).await?.rows_affected())
}

/// Removes one step of entries older than `oldest_ms`. Returns their number.
pub(crate) async fn remove_old<R: Record>(
    connection: &mut AnyConnection,
    dialect: Dialect,
    oldest_ms: u64,
) -> sqlx::Result<u64> {
    let table = R::TABLE;
    let statement = match dialect {
        Dialect::Sqlite => {
            format!("DELETE FROM {table} WHERE rowid IN (SELECT rowid FROM {table} WHERE time_ms < $1 LIMIT $2)")
        }
        Dialect::Postgres => format!(
            "DELETE FROM {table} WHERE id = ANY (ARRAY(
                SELECT id FROM {table} WHERE time_ms < $1 ORDER BY time_ms LIMIT $2 FOR UPDATE SKIP LOCKED))"
        ),
    };
    let query = sqlx::query(AssertSqlSafe(statement)).bind(signed(oldest_ms)).bind(signed(REMOVAL_STEP));
    Ok(query.execute(connection).await?.rows_affected())
}
