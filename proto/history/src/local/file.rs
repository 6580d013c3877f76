//! Reads and writes the open SQLite file.

use sqlx::{Any, AnyPool, AssertSqlSafe, Row, Transaction};

use crate::database::{self, COLUMNS, Dialect, REMOVAL_STEP, entry_of};
use crate::entry::signed;
use crate::exchange::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX};
use crate::{Batch, Entry, Error, Filter, filter};

pub(crate) struct File {
    /// The random id of this database.
    pub(crate) store: String,
    pub(super) name: String,
    /// One connection of its own, so that a slow search never delays a write.
    pub(super) writer: AnyPool,
    pub(super) readers: AnyPool,
}

/// Names a remembered position.
#[derive(Clone, Copy)]
pub(crate) enum Cursor<'a> {
    /// The given store has the local entries up to this local position.
    Pushed(&'a str),
    /// This file has the entries of the given store up to this position of that store.
    Pulled(&'a str),
    /// The position of the last complete push to PostgreSQL. It is known even while PostgreSQL cannot tell its id.
    Postgres,
}

impl<'a> Cursor<'a> {
    fn key(self) -> (&'static str, &'a str) {
        match self {
            Self::Pushed(store) => ("pushed", store),
            Self::Pulled(store) => ("pulled", store),
            Self::Postgres => ("postgres", ""),
        }
    }
}

impl File {
    async fn run<T>(&self, work: impl Future<Output = sqlx::Result<T>>) -> Result<T, Error> {
        work.await.map_err(|error| Error::database(&self.name, error))
    }

    async fn begin(&self) -> sqlx::Result<Transaction<'static, Any>> {
        self.writer.begin_with("BEGIN IMMEDIATE").await
    }

    /// Inserts groups of entries, each with the id of its source, in one transaction. Returns the number of new ones.
    pub(crate) async fn insert(&self, groups: &[(&str, &[Entry])], oldest_ms: u64) -> Result<u64, Error> {
        self.run(Box::pin(async {
            let mut transaction = self.begin().await?;
            let mut added = 0;
            for (source, entries) in groups {
                added += database::insert(&mut transaction, Dialect::Sqlite, source, entries, oldest_ms).await?;
            }
            commit(transaction, signed(added)).await.map(|()| added)
        }))
        .await
    }

    /// Removes one step of entries older than `oldest_ms`. Returns their number.
    pub(crate) async fn remove_old(&self, oldest_ms: u64) -> Result<u64, Error> {
        self.run(Box::pin(async {
            let mut transaction = self.begin().await?;
            let removed = database::remove_old(&mut transaction, Dialect::Sqlite, oldest_ms).await?;
            commit(transaction, -signed(removed)).await.map(|()| removed)
        }))
        .await
    }

    /// Removes one step of the first entries beyond `entries_max`, up to the position `last`. Returns their number.
    pub(crate) async fn remove_excess(&self, entries_max: u64, last: u64) -> Result<u64, Error> {
        let excess = self.size().await?.saturating_sub(entries_max).min(REMOVAL_STEP);
        if excess == 0 {
            return Ok(0);
        }
        self.run(Box::pin(async {
            let statement = "DELETE FROM audit WHERE position IN (
                SELECT position FROM audit WHERE position <= $1 ORDER BY position LIMIT $2)";
            let mut transaction = self.begin().await?;
            let query = sqlx::query(statement).bind(signed(last)).bind(signed(excess));
            let removed = query.execute(&mut *transaction).await?.rows_affected();
            commit(transaction, -signed(removed)).await.map(|()| removed)
        }))
        .await
    }

    pub(crate) async fn query(&self, filter: &Filter) -> Result<Vec<Entry>, Error> {
        let mut connection = self.run(Box::pin(self.readers.acquire())).await?;
        self.run(filter::select(&mut connection, Dialect::Sqlite, filter)).await
    }

    /// The next batch behind the position `after`, without the entries that came from `for_store`.
    pub(crate) async fn read(&self, for_store: &str, after: u64) -> Result<Batch, Error> {
        let head = self.head().await?;
        // A position from the future means that this file was restored from a backup.
        let after = if after > head { 0 } else { after };
        let statement = format!(
            "SELECT position, {COLUMNS} FROM audit WHERE position > $1 AND position <= $2 AND source <> $3
             ORDER BY position LIMIT {BATCH_ENTRIES_MAX}"
        );
        let query = sqlx::query(AssertSqlSafe(statement)).bind(signed(after)).bind(signed(head)).bind(for_store);
        self.run(async {
            let mut batch = Batch { store: self.store.clone(), entries: Vec::new(), position: head };
            let mut bytes = 0;
            for row in query.fetch_all(&self.readers).await? {
                let entry = entry_of(&row)?;
                bytes += entry.bytes();
                batch.entries.push(entry);
                if bytes >= BATCH_BYTES_MAX || batch.entries.len() >= BATCH_ENTRIES_MAX {
                    batch.position = row.try_get::<i64, _>("position")?.unsigned_abs();
                    break;
                }
            }
            Ok(batch)
        })
        .await
    }

    /// The highest position ever given to an entry.
    pub(crate) async fn head(&self) -> Result<u64, Error> {
        self.number(sqlx::query("SELECT seq FROM sqlite_sequence WHERE name = 'audit'")).await
    }

    /// The number of entries.
    pub(crate) async fn size(&self) -> Result<u64, Error> {
        self.number(sqlx::query("SELECT entries FROM audit_size")).await
    }

    /// The number of entries behind the position `after`, up to the position `last`.
    pub(crate) async fn count(&self, after: u64, last: u64) -> Result<u64, Error> {
        let statement = "SELECT count(*) FROM audit WHERE position > $1 AND position <= $2";
        self.number(sqlx::query(statement).bind(signed(after)).bind(signed(last))).await
    }

    /// The remembered position, or 0.
    pub(crate) async fn cursor(&self, cursor: Cursor<'_>) -> Result<u64, Error> {
        let (kind, peer) = cursor.key();
        let statement = "SELECT position FROM audit_cursors WHERE kind = $1 AND peer = $2";
        self.number(sqlx::query(statement).bind(kind).bind(peer)).await
    }

    pub(crate) async fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> Result<(), Error> {
        let (kind, peer) = cursor.key();
        let statement = "INSERT INTO audit_cursors VALUES ($1, $2, $3)
            ON CONFLICT (kind, peer) DO UPDATE SET position = $3 WHERE position <> $3";
        let query = sqlx::query(statement).bind(kind).bind(peer).bind(signed(position));
        self.run(query.execute(&self.writer)).await.map(drop)
    }

    /// The single number that a query returns, or 0 if it returns no row.
    async fn number(&self, query: sqlx::query::Query<'_, Any, sqlx::any::AnyArguments>) -> Result<u64, Error> {
        self.run(async {
            let row = query.fetch_optional(&self.readers).await?;
            Ok(row.map(|row| row.try_get::<i64, _>(0)).transpose()?.map_or(0, i64::unsigned_abs))
        })
        .await
    }
}

/// Commits and keeps the number of entries up to date, because counting them would scan the table.
async fn commit(mut transaction: Transaction<'static, Any>, growth: i64) -> sqlx::Result<()> {
    if growth != 0 {
        sqlx::query("UPDATE audit_size SET entries = entries + $1").bind(growth).execute(&mut *transaction).await?;
    }
    transaction.commit().await
}
