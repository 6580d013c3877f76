//! Reads and writes the open SQLite file.

use std::marker::PhantomData;

use sqlx::{Any, AnyPool, AssertSqlSafe, Row, Transaction};

use crate::{
    Batch, Error,
    exchange::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, Replica},
    sql::{
        dialect::{self, REMOVAL_STEP},
        record::{Record, signed},
        search::{self, Search},
    },
};

pub(crate) struct File<R> {
    /// The random id of this database.
    pub(crate) store: String,
    pub(super) name: String,
    /// One connection of its own, so that a slow search never delays a write.
    pub(super) writer: AnyPool,
    pub(super) readers: AnyPool,
    pub(super) records: PhantomData<R>,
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
    pub(crate) fn key(self) -> (&'static str, &'a str) {
        match self {
            Self::Pushed(store) => ("pushed", store),
            Self::Pulled(store) => ("pulled", store),
            Self::Postgres => ("postgres", ""),
        }
    }
}

impl<R: Record> File<R> {
    async fn run<T>(&self, work: impl Future<Output = sqlx::Result<T>>) -> Result<T, Error> {
        work.await.map_err(|error| Error::database(&self.name, error))
    }

    async fn begin(&self) -> sqlx::Result<Transaction<'static, Any>> {
        self.writer.begin_with("BEGIN IMMEDIATE").await
    }

    /// Inserts groups of entries, each with the id of its source, in one transaction. Returns the number of new ones.
    pub(crate) async fn insert(&self, groups: &[(&str, &[R])], oldest_ms: u64) -> Result<u64, Error> {
        self.run(Box::pin(async {
            let mut transaction = self.begin().await?;
            let mut added = 0;
            for (source, entries) in groups {
                added += dialect::insert(&mut transaction, source, entries, oldest_ms).await?;
            }
            commit::<R>(transaction, signed(added)).await.map(|()| added)
        }))
        .await
    }

    /// Removes one step of entries older than `oldest_ms`. Returns their number.
    pub(crate) async fn remove_old(&self, oldest_ms: u64) -> Result<u64, Error> {
        self.run(Box::pin(async {
            let mut transaction = self.begin().await?;
            let removed = dialect::remove_old::<R>(&mut transaction, oldest_ms).await?;
            commit::<R>(transaction, -signed(removed)).await.map(|()| removed)
        }))
        .await
    }

    /// Removes one step of the first entries beyond `size_max`, up to the position `last`. Returns their number.
    pub(crate) async fn remove_excess(&self, size_max: u64, last: u64) -> Result<u64, Error> {
        let mut excess = self.size().await?.saturating_sub(size_max).div_ceil(R::USUAL_SIZE).min(REMOVAL_STEP);
        if excess == 0 {
            return Ok(0);
        }
        if let Some(shares) = R::SHARES {
            // Comparing the shares reads a whole index, so each step makes room for a while.
            excess = (excess + size_max / R::USUAL_SIZE / 200).min(REMOVAL_STEP);
            self.run(sqlx::query(shares.index).execute(&self.writer)).await?;
            let removed = self.remove(shares.eviction_order, last, excess).await?;
            if removed > 0 {
                return Ok(removed);
            }
        }
        self.remove(R::EVICTION_ORDER, last, excess).await
    }

    /// Removes one step of the entries up to the position `last`. Returns their number.
    pub(crate) async fn remove_up_to(&self, last: u64) -> Result<u64, Error> {
        let selection = format!("SELECT position FROM {} WHERE position <= $1 LIMIT $2", R::TABLE);
        self.remove(&selection, last, REMOVAL_STEP).await
    }

    async fn remove(&self, selection: &str, last: u64, count: u64) -> Result<u64, Error> {
        let statement = format!("DELETE FROM {} WHERE position IN ({selection})", R::TABLE);
        let query = sqlx::query(AssertSqlSafe(statement)).bind(signed(last)).bind(signed(count));
        self.run(Box::pin(async {
            let mut transaction = self.begin().await?;
            let removed = query.execute(&mut *transaction).await?.rows_affected();
            commit::<R>(transaction, -signed(removed)).await.map(|()| removed)
        }))
        .await
    }

    pub(crate) async fn query<S: Search<R>>(&self, filter: &S) -> Result<Vec<R>, Error> {
        let mut connection = self.run(Box::pin(self.readers.acquire())).await?;
        let rows = self.run(search::select::<R, S>(&mut connection, filter)).await?;
        rows.iter().map(|row| S::found(row).map_err(|error| Error::database(&self.name, error))).collect()
    }

    /// The next batch behind the position `after`, without the entries that came from `for_store`.
    pub(crate) async fn read(&self, for_store: &str, after: u64) -> Result<Batch<R>, Error> {
        let head = self.head().await?;
        // A position from the future means that this file was restored from a backup.
        let after = if after > head { 0 } else { after };
        let statement = format!(
            "SELECT position, {} FROM {} WHERE position > $1 AND position <= $2 AND source <> $3
             ORDER BY position LIMIT {BATCH_ENTRIES_MAX}",
            R::COLUMNS,
            R::TABLE
        );
        let query = sqlx::query(AssertSqlSafe(statement)).bind(signed(after)).bind(signed(head)).bind(for_store);
        let rows = self.run(query.fetch_all(&self.readers)).await?;
        let mut batch = Batch { store: self.store.clone(), entries: Vec::new(), position: head };
        let mut bytes = 0;
        for row in rows {
            let entry = R::from_row(&row).map_err(|error| Error::database(&self.name, error))?;
            bytes += entry.bytes();
            batch.entries.push(entry);
            if bytes >= BATCH_BYTES_MAX || batch.entries.len() >= BATCH_ENTRIES_MAX {
                let position = row.try_get::<i64, _>("position");
                batch.position = position.map_err(|error| Error::database(&self.name, error))?.unsigned_abs();
                break;
            }
        }
        Ok(batch)
    }

    /// The highest position ever given to an entry.
    pub(crate) async fn head(&self) -> Result<u64, Error> {
        self.number(sqlx::query("SELECT seq FROM sqlite_sequence WHERE name = $1").bind(R::TABLE)).await
    }

    /// The position before the last `count` entries. Positions have gaps, because ignored entries use them up too.
    pub(crate) async fn before_last(&self, count: u64) -> Result<u64, Error> {
        let statement = format!("SELECT position FROM {} ORDER BY position DESC LIMIT 1 OFFSET $1", R::TABLE);
        self.number(sqlx::query(AssertSqlSafe(statement)).bind(signed(count))).await
    }

    /// The size, in the unit of [`Settings::size_max`](crate::Settings::size_max).
    pub(crate) async fn size(&self) -> Result<u64, Error> {
        self.number(sqlx::query(R::SIZE)).await
    }

    /// The number of entries behind the position `after`, up to the position `last`.
    pub(crate) async fn count(&self, after: u64, last: u64) -> Result<u64, Error> {
        let statement = format!("SELECT count(*) FROM {} WHERE position > $1 AND position <= $2", R::TABLE);
        self.number(sqlx::query(AssertSqlSafe(statement)).bind(signed(after)).bind(signed(last))).await
    }

    /// The remembered position, or 0.
    pub(crate) async fn cursor(&self, cursor: Cursor<'_>) -> Result<u64, Error> {
        let (kind, peer) = cursor.key();
        let statement = format!("SELECT position FROM {}_cursors WHERE kind = $1 AND peer = $2", R::TABLE);
        self.number(sqlx::query(AssertSqlSafe(statement)).bind(kind).bind(peer)).await
    }

    pub(crate) async fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> Result<(), Error> {
        let (kind, peer) = cursor.key();
        let statement = format!(
            "INSERT INTO {}_cursors VALUES ($1, $2, $3)
             ON CONFLICT (kind, peer) DO UPDATE SET position = $3 WHERE position <> $3",
            R::TABLE
        );
        let query = sqlx::query(AssertSqlSafe(statement)).bind(kind).bind(peer).bind(signed(position));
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

impl<R: Record> Replica<R> for File<R> {
    fn bytes(entry: &R) -> usize {
        entry.bytes()
    }

    async fn head(&self) -> Result<u64, Error> {
        Self::head(self).await
    }

    async fn batch(&self, for_store: &str, after: u64) -> Result<Batch<R>, Error> {
        self.read(for_store, after).await
    }

    async fn cursor(&self, cursor: Cursor<'_>) -> Result<u64, Error> {
        Self::cursor(self, cursor).await
    }

    async fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> Result<(), Error> {
        Self::set_cursor(self, cursor, position).await
    }
}

/// Commits and keeps the number of entries up to date, because counting them would scan the table.
async fn commit<R: Record>(mut transaction: Transaction<'static, Any>, growth: i64) -> sqlx::Result<()> {
    if let Some(statement) = R::GROWTH.filter(|_| growth != 0) {
        sqlx::query(statement).bind(growth).execute(&mut *transaction).await?;
    }
    transaction.commit().await
}
