//! The statements and the row format that SQLite and PostgreSQL have in common.

use serde_json::{Value, json};
use sqlx::any::AnyRow;
use sqlx::{AnyConnection, AssertSqlSafe, Row};

use crate::Entry;
use crate::entry::signed;

/// The columns that [`entry_of`] reads.
pub(crate) const COLUMNS: &str = "id, time_ms, server, principal, address, action, object, result, message, reporter";

/// Most entries that one statement removes, so that writers never wait long.
pub(crate) const REMOVAL_STEP: u64 = 1000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Sqlite,
    Postgres,
}

/// Inserts the entries that are new and not older than `oldest_ms`. Returns their number.
pub(crate) async fn insert(
    connection: &mut AnyConnection,
    dialect: Dialect,
    source: &str,
    entries: &[Entry],
    oldest_ms: u64,
) -> sqlx::Result<u64> {
    let rows: Vec<Value> = entries.iter().filter(|entry| entry.time_ms >= oldest_ms).map(row_of).collect();
    if rows.is_empty() {
        return Ok(0);
    }
    let input = match dialect {
        Dialect::Sqlite => "json_each($2) WHERE true ORDER BY key",
        // Several processes insert the same entries at once. A common order prevents deadlocks.
        Dialect::Postgres => "jsonb_array_elements(CAST($2 AS jsonb)) ORDER BY 1",
    };
    // One JSON parameter lets one prepared statement insert any number of rows.
    let statement = format!(
        "INSERT INTO audit ({COLUMNS}, principal_name, source)
         SELECT value->>0, CAST(value->>1 AS BIGINT), value->>2, value->>3, value->>4, value->>5, value->>6,
                value->>7, value->>8, value->>9, value->>10, $1
         FROM {input} ON CONFLICT (id) DO NOTHING"
    );
    let query = sqlx::query(AssertSqlSafe(statement)).bind(source).bind(Value::Array(rows).to_string());
    Ok(query.execute(connection).await?.rows_affected())
}

/// Removes one step of entries older than `oldest_ms`. Returns their number.
pub(crate) async fn remove_old(connection: &mut AnyConnection, dialect: Dialect, oldest_ms: u64) -> sqlx::Result<u64> {
    let statement = match dialect {
        Dialect::Sqlite => "DELETE FROM audit WHERE rowid IN (SELECT rowid FROM audit WHERE time_ms < $1 LIMIT $2)",
        Dialect::Postgres => {
            "DELETE FROM audit WHERE id = ANY (ARRAY(
                SELECT id FROM audit WHERE time_ms < $1 ORDER BY time_ms LIMIT $2 FOR UPDATE SKIP LOCKED))"
        }
    };
    let query = sqlx::query(statement).bind(signed(oldest_ms)).bind(signed(REMOVAL_STEP));
    Ok(query.execute(connection).await?.rows_affected())
}

fn row_of(entry: &Entry) -> Value {
    let Entry { id, time_ms, server, principal, address, action, object, result, message, reporter } = entry;
    let principal_name = principal.split_once(':').map(|(_, name)| name);
    json!([id, time_ms, server, principal, address, action, object, result, message, reporter, principal_name])
}

pub(crate) fn entry_of(row: &AnyRow) -> sqlx::Result<Entry> {
    Ok(Entry {
        id: row.try_get("id")?,
        time_ms: row.try_get::<i64, _>("time_ms")?.unsigned_abs(),
        server: row.try_get("server")?,
        principal: row.try_get("principal")?,
        address: row.try_get("address")?,
        action: row.try_get("action")?,
        object: row.try_get("object")?,
        result: row.try_get("result")?,
        message: row.try_get("message")?,
        reporter: row.try_get("reporter")?,
    })
}
