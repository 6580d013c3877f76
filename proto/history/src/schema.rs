//! Creates and upgrades the tables.

use sqlx::{AnyConnection, Connection, Executor};

use crate::Error;
use crate::database::Dialect;

/// One step from a schema number to the next.
struct Migration {
    sqlite: &'static str,
    postgres: &'static str,
}

/// The schema number of a database is the number of steps applied to it. Append steps, and never change released ones.
const MIGRATIONS: &[Migration] = &[Migration {
    // AUTOINCREMENT never reuses a position, so cursors stay valid after entries are removed.
    sqlite: "
        CREATE TABLE audit (
            position INTEGER PRIMARY KEY AUTOINCREMENT, source TEXT NOT NULL,
            id TEXT NOT NULL UNIQUE, time_ms BIGINT NOT NULL, server TEXT NOT NULL,
            principal TEXT NOT NULL, principal_name TEXT, address TEXT NOT NULL, action TEXT NOT NULL,
            object TEXT NOT NULL, result TEXT NOT NULL, message TEXT NOT NULL, reporter TEXT NOT NULL);
        CREATE INDEX audit_by_time ON audit (time_ms, id);
        CREATE INDEX audit_by_principal ON audit (principal, time_ms, id);
        CREATE INDEX audit_by_principal_name ON audit (principal_name, time_ms, id);
        CREATE TABLE audit_size (entries BIGINT NOT NULL);
        INSERT INTO audit_size VALUES (0);
        CREATE TABLE audit_cursors (
            kind TEXT NOT NULL, peer TEXT NOT NULL, position BIGINT NOT NULL, PRIMARY KEY (kind, peer));",
    // The collation "C" sorts ids and folds case as SQLite does.
    postgres: r#"
        CREATE TABLE audit (
            source TEXT NOT NULL,
            id TEXT COLLATE "C" PRIMARY KEY, time_ms BIGINT NOT NULL, server TEXT NOT NULL,
            principal TEXT NOT NULL, principal_name TEXT, address TEXT NOT NULL, action TEXT COLLATE "C" NOT NULL,
            object TEXT NOT NULL, result TEXT NOT NULL, message TEXT NOT NULL, reporter TEXT NOT NULL);
        CREATE INDEX audit_by_time ON audit (time_ms, id);
        CREATE INDEX audit_by_principal ON audit (principal, time_ms, id);
        CREATE INDEX audit_by_principal_name ON audit (principal_name, time_ms, id);"#,
}];

const SUPPORTED: u64 = MIGRATIONS.len() as u64;

/// Brings the database to the current schema and returns its store id. Errors call it `database`.
pub(crate) async fn prepare(connection: &mut AnyConnection, dialect: Dialect, database: &str) -> Result<String, Error> {
    let (store, found) = migrate(connection, dialect).await.map_err(|error| Error::database(database, error))?;
    if found > SUPPORTED {
        return Err(Error::NewerSchema { database: database.to_owned(), found, supported: SUPPORTED });
    }
    Ok(store)
}

/// Returns the store id and the schema number before the upgrade.
async fn migrate(connection: &mut AnyConnection, dialect: Dialect) -> sqlx::Result<(String, u64)> {
    // Both locks make other processes wait, which may be creating the same tables.
    let mut transaction = match dialect {
        Dialect::Sqlite => connection.begin_with("BEGIN IMMEDIATE").await?,
        Dialect::Postgres => connection.begin_with("BEGIN ISOLATION LEVEL READ COMMITTED").await?,
    };
    if dialect == Dialect::Postgres {
        transaction.execute("SELECT 1 FROM pg_advisory_xact_lock(31651020327642482)").await?;
    }
    let (store, found) = identify(&mut transaction).await?;
    for migration in MIGRATIONS.iter().skip(usize::try_from(found).unwrap_or(usize::MAX)) {
        let statements = if dialect == Dialect::Sqlite { migration.sqlite } else { migration.postgres };
        transaction.execute(statements).await?;
        transaction.execute("UPDATE history_store SET schema_number = schema_number + 1").await?;
    }
    transaction.commit().await?;
    Ok((store, found))
}

/// Returns the store id and the schema number. A new database gets a random id and the number 0.
async fn identify(connection: &mut AnyConnection) -> sqlx::Result<(String, u64)> {
    connection
        .execute("CREATE TABLE IF NOT EXISTS history_store (id TEXT NOT NULL, schema_number BIGINT NOT NULL)")
        .await?;
    let known: Option<(String, i64)> =
        sqlx::query_as("SELECT id, schema_number FROM history_store").fetch_optional(&mut *connection).await?;
    if let Some((store, number)) = known {
        return Ok((store, number.unsigned_abs()));
    }
    let store = format!("{:032x}", rand::random::<u128>());
    sqlx::query("INSERT INTO history_store VALUES ($1, 0)").bind(store.as_str()).execute(connection).await?;
    Ok((store, 0))
}
