//! The records in PostgreSQL.
//!
//! A pooler such as PgBouncer may give each transaction another session. So every operation is one transaction, and
//! leaves no settings or prepared statements behind.

mod connection;
mod parameters;
mod password_file;
pub(crate) mod spool;
mod target;

use std::{marker::PhantomData, pin::Pin, time::Duration};

use tokio::{sync::Mutex, time::timeout};
use tokio_postgres::{
    Client,
    types::{ToSql, Type},
};

pub(crate) use self::connection::Connection;
use self::{connection::describe, target::Target};
use crate::{
    Error,
    sql::{
        dialect::{Dialect, REMOVAL_STEP},
        record::{Record, Row, RowError, signed},
        schema::{self, Schema},
        search::{Parameter, Parameters, Search},
    },
};

pub(crate) const NAME: &str = "PostgreSQL";
/// How long an idle connection may take to show that it still works.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(5);
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// The server also gives up, so that a lost client leaves no locks or running searches behind.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = '25s';
    SET LOCAL idle_in_transaction_session_timeout = '25s'; SET LOCAL client_min_messages = warning";

type Work<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send + 'a>>;
type Answer<T> = Result<T, tokio_postgres::Error>;

/// Keeps at most one idle connection. A pool would retry silently and hide why connecting fails.
pub(crate) struct Postgres<R> {
    target: Target,
    schema: Schema,
    idle: Mutex<Option<Connection>>,
    records: PhantomData<R>,
}

impl<R: Sync> Postgres<R> {
    pub(crate) fn with_schema(url: &str, schema: Schema) -> Result<Self, Error> {
        let parameters = parameters::read(url, |variable| std::env::var(variable).ok()).map_err(Error::Url)?;
        let target = Target::new(parameters).map_err(Error::Url)?;
        Ok(Self { target, schema, idle: Mutex::new(None), records: PhantomData })
    }

    /// Returns a connection in a transaction. A caller that fails or is cancelled drops it, because its state is unknown.
    pub(crate) fn begin(&self) -> Work<'_, Connection> {
        Box::pin(async {
            let idle = self.idle.lock().await.take();
            if let Some(connection) = idle
                && limited(BEGIN_TIMEOUT, connection.client.batch_execute(BEGIN)).await.is_ok()
            {
                return Ok(connection);
            }
            let connection = Box::pin(Connection::open(&self.target)).await?;
            prepare(&connection.client, self.schema).await?;
            limited(STATEMENT_TIMEOUT, connection.client.batch_execute(BEGIN)).await?;
            Ok(connection)
        })
    }

    pub(crate) async fn commit(&self, connection: Connection) -> Result<(), Error> {
        limited(STATEMENT_TIMEOUT, connection.client.batch_execute("COMMIT")).await?;
        let surplus = self.idle.lock().await.replace(connection);
        if let Some(surplus) = surplus {
            timeout(BEGIN_TIMEOUT, surplus.close()).await.ok();
        }
        Ok(())
    }
}

impl Connection {
    /// Runs a statement in the open transaction.
    pub(crate) async fn rows(&self, statement: &str, values: &[Parameter]) -> Result<Vec<tokio_postgres::Row>, Error> {
        limited(STATEMENT_TIMEOUT, self.client.query_typed(statement, &typed(values))).await
    }
}

impl<R: Record> Postgres<R> {
    pub(crate) fn new(url: &str) -> Result<Self, Error> {
        Self::with_schema(url, R::SCHEMA)
    }

    /// Stores entries that are not older than `oldest_ms`, and returns the store id.
    pub(crate) async fn receive(&self, source: &str, entries: Vec<R>, oldest_ms: u64) -> Result<String, Error> {
        let connection = self.begin().await?;
        let client = &connection.client;
        if let Some(rows) = rows(&entries, oldest_ms) {
            // Several processes insert the same entries at once. A common order prevents deadlocks.
            let statement = R::postgres_insertion("jsonb_array_elements(CAST($2 AS jsonb)) ORDER BY 1");
            let values = [Parameter::Text(source.to_owned()), Parameter::Text(rows)];
            limited(STATEMENT_TIMEOUT, client.execute_typed(&statement, &typed(&values))).await?;
        }
        let statement = format!("SELECT id FROM {}", R::SCHEMA.table);
        let store = limited(STATEMENT_TIMEOUT, client.query_typed_one(&statement, &[])).await?.text("id");
        self.commit(connection).await?;
        store.map_err(|error| Error::database(NAME, error))
    }

    pub(crate) async fn query<S: Search<R>>(&self, filter: &S) -> Result<Vec<R>, Error> {
        let mut parameters = Parameters::default();
        let statement = filter.statement(Dialect::Postgres, &mut parameters);
        let connection = self.begin().await?;
        let rows = connection.rows(&statement, &parameters.0).await?;
        self.commit(connection).await?;
        rows.iter().map(|row| S::found(row).map_err(|error| Error::database(NAME, error))).collect()
    }

    /// Removes one step of entries older than `oldest_ms`. Returns their number.
    pub(crate) async fn remove_old(&self, oldest_ms: u64) -> Result<u64, Error> {
        let table = R::TABLE;
        let statement = format!(
            "DELETE FROM {table} WHERE id = ANY (ARRAY(
                SELECT id FROM {table} WHERE time_ms < $1 ORDER BY time_ms LIMIT $2 FOR UPDATE SKIP LOCKED))"
        );
        let values = [Parameter::Number(signed(oldest_ms)), Parameter::Number(signed(REMOVAL_STEP))];
        let connection = self.begin().await?;
        let removed = limited(STATEMENT_TIMEOUT, connection.client.execute_typed(&statement, &typed(&values))).await?;
        self.commit(connection).await?;
        Ok(removed)
    }

    /// Checks that the database is reachable and has a usable schema.
    pub(crate) async fn check(&self) -> Result<(), Error> {
        let connection = self.begin().await?;
        self.commit(connection).await
    }
}

/// Brings the database to the current schema.
async fn prepare(client: &Client, schema: Schema) -> Result<(), Error> {
    let asked = client.query_typed_one("SELECT current_setting('server_encoding') AS encoding", &[]);
    let encoding = limited(STATEMENT_TIMEOUT, asked).await?.text("encoding").unwrap_or_default();
    // In another encoding, one entry with a foreign character would block all later entries.
    if encoding != "UTF8" {
        return Err(Error::database(NAME, format!("the database has the encoding {encoding}. Use UTF8")));
    }
    schema.check(limited(STATEMENT_TIMEOUT, migrate(client, schema)).await?, NAME)
}

/// Returns the schema number before the upgrade.
async fn migrate(client: &Client, schema: Schema) -> Answer<u64> {
    let table = schema.table;
    // The lock makes other processes wait, which may be creating the same tables.
    client.batch_execute(&format!("{BEGIN}; SELECT 1 FROM pg_advisory_xact_lock(31651020327642482)")).await?;
    // CREATE TABLE IF NOT EXISTS needs the privilege CREATE even if the table exists.
    let is_missing = client.query_typed_one(&format!("SELECT to_regclass('{table}') IS NULL"), &[]).await?;
    if is_missing.try_get::<_, bool>(0)? {
        client.batch_execute(&schema.creation()).await?;
    }
    set_replica_identity(client, table, "FULL").await?;
    let known = client.query_typed(&format!("SELECT schema_number FROM {table}"), &[]).await?;
    let known = known.first().map(|row| row.try_get::<_, i64>(0)).transpose()?;
    if known.is_none() {
        client.batch_execute(&format!("INSERT INTO {table} VALUES ('{}', 0)", schema::new_store_id())).await?;
    }
    let found = known.map_or(0, i64::unsigned_abs);
    for migration in schema.after(found) {
        client.batch_execute(migration.postgres).await?;
        client.batch_execute(&schema.counting()).await?;
    }
    for (table, index) in schema.without_primary_key {
        set_replica_identity(client, table, &format!("USING INDEX {index}")).await?;
    }
    client.batch_execute("COMMIT").await?;
    Ok(found)
}

/// A publication forbids changes in a table that has neither this nor a primary key. It is no migration, because earlier
/// releases must be able to use the same tables, and only a table's owner can set it.
async fn set_replica_identity(client: &Client, table: &str, identity: &str) -> Answer<()> {
    let lacks = format!("oid = to_regclass('{table}') AND relreplident = 'd' AND pg_has_role(relowner, 'USAGE')");
    if !client.query_typed(&format!("SELECT 1 FROM pg_class WHERE {lacks}"), &[]).await?.is_empty() {
        client.batch_execute(&format!("ALTER TABLE {table} REPLICA IDENTITY {identity}")).await?;
    }
    Ok(())
}

/// With their types, values need no prepared statement.
fn typed(values: &[Parameter]) -> Vec<(&(dyn ToSql + Sync), Type)> {
    let mut typed: Vec<(&(dyn ToSql + Sync), Type)> = Vec::new();
    for value in values {
        match value {
            Parameter::Number(number) => typed.push((number, Type::INT8)),
            Parameter::Text(text) => typed.push((text, Type::TEXT)),
        }
    }
    typed
}

impl Row for tokio_postgres::Row {
    fn text(&self, column: &str) -> Result<String, RowError> {
        self.try_get(column).map_err(RowError::Postgres)
    }

    fn number(&self, column: &str) -> Result<i64, RowError> {
        self.try_get(column).map_err(RowError::Postgres)
    }
}

fn limited<'a, T: 'a>(limit: Duration, work: impl Future<Output = Answer<T>> + Send + 'a) -> Work<'a, T> {
    Box::pin(async move {
        let answer = timeout(limit, work).await.map_err(|_| Error::database(NAME, no_answer(limit)))?;
        answer.map_err(|error| Error::database(NAME, describe(&error)))
    })
}

fn no_answer(limit: Duration) -> String {
    format!("no answer within {} seconds", limit.as_secs())
}

/// The entries that are not older than `oldest_ms`, if any. As one JSON parameter, any number fits one statement.
fn rows<R: Record>(entries: &[R], oldest_ms: u64) -> Option<String> {
    let rows: Vec<_> = entries.iter().filter(|entry| entry.time_ms() >= oldest_ms).map(R::to_row).collect();
    (!rows.is_empty()).then(|| serde_json::to_string(&rows).expect("numbers and texts are valid JSON"))
}
