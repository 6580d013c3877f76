//! Creates and upgrades the tables.

use sqlx::{AnyConnection, AssertSqlSafe, Connection, Executor};

use crate::Error;
use crate::database::Dialect;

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
}

/// Brings the database to the current schema and returns its store id. Errors call it `database`.
pub(crate) async fn prepare(
    connection: &mut AnyConnection,
    schema: Schema,
    dialect: Dialect,
    database: &str,
) -> Result<String, Error> {
    let (store, found) =
        migrate(connection, schema, dialect).await.map_err(|error| Error::database(database, error))?;
    let supported = schema.migrations.len() as u64;
    if found > supported {
        return Err(Error::NewerSchema { database: database.to_owned(), found, supported });
    }
    Ok(store)
}

/// Returns the store id and the schema number before the upgrade.
async fn migrate(connection: &mut AnyConnection, schema: Schema, dialect: Dialect) -> sqlx::Result<(String, u64)> {
    // Both locks make other processes wait, which may be creating the same tables.
    let mut transaction = match dialect {
        Dialect::Sqlite => connection.begin_with("BEGIN IMMEDIATE").await?,
        Dialect::Postgres => connection.begin_with("BEGIN ISOLATION LEVEL READ COMMITTED").await?,
    };
    if dialect == Dialect::Postgres {
        transaction.execute("SELECT 1 FROM pg_advisory_xact_lock(31651020327642482)").await?;
    }
    let (store, found) = identify(&mut transaction, schema.table).await?;
    for migration in schema.migrations.iter().skip(usize::try_from(found).unwrap_or(usize::MAX)) {
        let statements = if dialect == Dialect::Sqlite { migration.sqlite } else { migration.postgres };
        transaction.execute(statements).await?;
        let counting = format!("UPDATE {} SET schema_number = schema_number + 1", schema.table);
        transaction.execute(AssertSqlSafe(counting)).await?;
    }
    transaction.commit().await?;
    Ok((store, found))
}

/// Returns the store id and the schema number. A new database gets a random id and the number 0.
async fn identify(connection: &mut AnyConnection, table: &str) -> sqlx::Result<(String, u64)> {
    let creation = format!("CREATE TABLE IF NOT EXISTS {table} (id TEXT NOT NULL, schema_number BIGINT NOT NULL)");
    connection.execute(AssertSqlSafe(creation)).await?;
    let selection = AssertSqlSafe(format!("SELECT id, schema_number FROM {table}"));
    let known: Option<(String, i64)> = sqlx::query_as(selection).fetch_optional(&mut *connection).await?;
    if let Some((store, number)) = known {
        return Ok((store, number.unsigned_abs()));
    }
    let store = format!("{:032x}", rand::random::<u128>());
    let insertion = AssertSqlSafe(format!("INSERT INTO {table} VALUES ($1, 0)"));
    sqlx::query(insertion).bind(store.as_str()).execute(connection).await?;
    Ok((store, 0))
}
