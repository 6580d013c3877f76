//! Creates and upgrades the tables.

use sqlx::{AnyConnection, AssertSqlSafe, Connection, Executor};

use crate::Error;

/// One step from a schema number to the next.
pub(crate) struct Migration {
    pub(crate) sqlite: &'static str,
    pub(crate) postgres: &'static str,
}

/// The tables of one sort of record.
#[derive(Clone, Copy)]
pub(crate) struct Schema {
    /// The table with the store id and the schema number.
    pub(crate) table: &'static str,
    /// The schema number is the number of steps that were applied. Append steps, and never change released ones.
    pub(crate) migrations: &'static [Migration],
    /// The tables in PostgreSQL that have none, each with a unique index.
    pub(crate) without_primary_key: &'static [(&'static str, &'static str)],
}

impl Schema {
    /// Creates [`Schema::table`].
    pub(crate) fn creation(self) -> String {
        format!("CREATE TABLE IF NOT EXISTS {} (id TEXT NOT NULL, schema_number BIGINT NOT NULL)", self.table)
    }

    /// Notes that a step was applied.
    pub(crate) fn counting(self) -> String {
        format!("UPDATE {} SET schema_number = schema_number + 1", self.table)
    }

    /// The steps that a database with this schema number lacks.
    pub(crate) fn after(self, found: u64) -> &'static [Migration] {
        self.migrations.get(usize::try_from(found).unwrap_or(usize::MAX)..).unwrap_or_default()
    }

    /// Refuses the schema number of a newer release. The error calls the database `database`.
    pub(crate) fn check(self, found: u64, database: &str) -> Result<(), Error> {
        let supported = self.migrations.len() as u64;
        if found > supported {
            return Err(Error::NewerSchema { database: database.to_owned(), found, supported });
        }
        Ok(())
    }
}

pub(crate) fn new_store_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// Brings a SQLite file to the current schema and returns its store id. Errors call it `database`.
pub(crate) async fn prepare(connection: &mut AnyConnection, schema: Schema, database: &str) -> Result<String, Error> {
    let (store, found) = migrate(connection, schema).await.map_err(|error| Error::database(database, error))?;
    schema.check(found, database).map(|()| store)
}

/// Returns the store id and the schema number before the upgrade.
async fn migrate(connection: &mut AnyConnection, schema: Schema) -> sqlx::Result<(String, u64)> {
    // The lock makes other processes wait, which may be creating the same tables.
    let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
    let (store, found) = identify(&mut transaction, schema).await?;
    for migration in schema.after(found) {
        transaction.execute(migration.sqlite).await?;
        transaction.execute(AssertSqlSafe(schema.counting())).await?;
    }
    transaction.commit().await?;
    Ok((store, found))
}

/// Returns the store id and the schema number. A new database gets a random id and the number 0.
async fn identify(connection: &mut AnyConnection, schema: Schema) -> sqlx::Result<(String, u64)> {
    let table = schema.table;
    connection.execute(AssertSqlSafe(schema.creation())).await?;
    let selection = AssertSqlSafe(format!("SELECT id, schema_number FROM {table}"));
    let known: Option<(String, i64)> = sqlx::query_as(selection).fetch_optional(&mut *connection).await?;
    if let Some((store, number)) = known {
        return Ok((store, number.unsigned_abs()));
    }
    let store = new_store_id();
    let insertion = AssertSqlSafe(format!("INSERT INTO {table} VALUES ($1, 0)"));
    sqlx::query(insertion).bind(store.as_str()).execute(connection).await?;
    Ok((store, 0))
}
