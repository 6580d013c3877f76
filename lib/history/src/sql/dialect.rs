//! The two SQL dialects, and the statements that insert and remove records in SQLite.

use sqlx::{AnyConnection, AssertSqlSafe};

use super::record::{Field, Record, signed};

/// Most entries that one statement removes, so that writers never wait long.
pub(crate) const REMOVAL_STEP: u64 = 1000;

/// Most entries that one statement inserts.
const INSERTION_STEP: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    Sqlite,
    Postgres,
}

/// Inserts the entries that are new and not older than `oldest_ms`. Returns their number.
pub(crate) async fn insert<R: Record>(
    connection: &mut AnyConnection,
    source: &str,
    entries: &[R],
    oldest_ms: u64,
) -> sqlx::Result<u64> {
    let entries: Vec<&R> = entries.iter().filter(|entry| entry.time_ms() >= oldest_ms).collect();
    let mut rest = &entries[..];
    let mut added = 0;
    while !rest.is_empty() {
        // With powers of two there are few different statements, and each is prepared once.
        let (step, later) = rest.split_at(INSERTION_STEP.min(1 << rest.len().ilog2()));
        added += insert_step(connection, source, step).await?;
        rest = later;
    }
    Ok(added)
}

async fn insert_step<R: Record>(connection: &mut AnyConnection, source: &str, entries: &[&R]) -> sqlx::Result<u64> {
    let table = R::TABLE;
    let columns = R::STORED_COLUMNS;
    let row = format!("({}?)", "?,".repeat(columns.split(',').count()));
    let rows = vec![row.as_str(); entries.len()].join(",");
    let statement = format!("INSERT INTO {table} ({columns}, source) VALUES {rows} ON CONFLICT (id) DO NOTHING");
    let mut query = sqlx::query(AssertSqlSafe(statement));
    for entry in entries {
        for field in entry.to_row() {
            query = match field {
                Field::Number(number) => query.bind(number),
                Field::Text(text) => query.bind(text.into_owned()),
                Field::Null => query.bind(None::<String>),
            };
        }
        query = query.bind(source);
    }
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
