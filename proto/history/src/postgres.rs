//! The connection to PostgreSQL.

use std::marker::PhantomData;
use std::pin::Pin;
use std::time::Duration;

use sqlx::any::AnyConnectOptions;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AnyConnection, AssertSqlSafe, ConnectOptions, Connection, Executor};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::database::{self, Dialect};
use crate::record::Record;
use crate::search::{self, Search};
use crate::{Error, schema};

const NAME: &str = "PostgreSQL";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// The server also gives up, so that a lost client leaves no locks or running searches behind.
const SESSION: &str = "SET statement_timeout = '25s'; SET idle_in_transaction_session_timeout = '25s';
    SET client_min_messages = warning";
/// The driver logs other parameters with their values, which may be secret.
const URL_PARAMETERS: &str = "sslmode ssl-mode sslrootcert ssl-root-cert ssl-ca sslcert ssl-cert sslkey ssl-key \
    statement-cache-capacity host hostaddr port dbname user password application_name options";

type Work<'a, T> = Pin<Box<dyn Future<Output = Result<T, Error>> + Send + 'a>>;

/// Keeps at most one idle connection. A pool would retry silently and hide why connecting fails.
pub(crate) struct Postgres<R> {
    options: AnyConnectOptions,
    idle: Mutex<Option<AnyConnection>>,
    records: PhantomData<R>,
}

impl<R: Record> Postgres<R> {
    pub(crate) fn new(url: &str) -> Result<Self, Error> {
        Ok(Self { options: parse(url)?.disable_statement_logging(), idle: Mutex::new(None), records: PhantomData })
    }

    /// Stores entries that are not older than `oldest_ms`, and returns the store id.
    pub(crate) async fn receive(&self, source: &str, entries: Vec<R>, oldest_ms: u64) -> Result<String, Error> {
        let mut connection = self.take().await?;
        let store = limited(STATEMENT_TIMEOUT, async {
            database::insert(&mut connection, Dialect::Postgres, source, &entries, oldest_ms).await?;
            let statement = AssertSqlSafe(format!("SELECT id FROM {}", R::SCHEMA.table));
            sqlx::query_scalar::<_, String>(statement).fetch_one(&mut connection).await
        })
        .await?;
        self.give_back(connection).await;
        Ok(store)
    }

    pub(crate) async fn query(&self, filter: &impl Search<R>) -> Result<Vec<R>, Error> {
        let mut connection = self.take().await?;
        let entries = limited(STATEMENT_TIMEOUT, search::select(&mut connection, Dialect::Postgres, filter)).await?;
        self.give_back(connection).await;
        Ok(entries)
    }

    /// Removes one step of entries older than `oldest_ms`. Returns their number.
    pub(crate) async fn remove_old(&self, oldest_ms: u64) -> Result<u64, Error> {
        let mut connection = self.take().await?;
        let removal = database::remove_old::<R>(&mut connection, Dialect::Postgres, oldest_ms);
        let removed = limited(STATEMENT_TIMEOUT, removal).await?;
        self.give_back(connection).await;
        Ok(removed)
    }

    /// Checks that the database is reachable and has a usable schema.
    pub(crate) async fn check(&self) -> Result<(), Error> {
        let connection = self.take().await?;
        self.give_back(connection).await;
        Ok(())
    }

    /// Returns a working connection. A caller that fails or is cancelled drops it, because its state is unknown.
    fn take(&self) -> Work<'_, AnyConnection> {
        Box::pin(async {
            let idle = self.idle.lock().await.take();
            if let Some(mut connection) = idle
                && limited(CONNECT_TIMEOUT, connection.ping()).await.is_ok()
            {
                return Ok(connection);
            }
            self.connect().await
        })
    }

    async fn give_back(&self, connection: AnyConnection) {
        let surplus = self.idle.lock().await.replace(connection);
        if let Some(surplus) = surplus {
            limited(CONNECT_TIMEOUT, surplus.close()).await.ok();
        }
    }

    async fn connect(&self) -> Result<AnyConnection, Error> {
        let mut connection = limited(CONNECT_TIMEOUT, self.options.connect()).await?;
        limited(CONNECT_TIMEOUT, connection.execute(SESSION)).await?;
        let encoding = sqlx::query_scalar::<_, String>("SELECT current_setting('server_encoding')");
        let encoding = limited(CONNECT_TIMEOUT, encoding.fetch_one(&mut connection)).await?;
        // In another encoding, one entry with a foreign character would block all later entries.
        if encoding != "UTF8" {
            return Err(Error::database(NAME, format!("the database has the encoding {encoding}. Use UTF8")));
        }
        let prepared =
            timeout(STATEMENT_TIMEOUT, schema::prepare(&mut connection, R::SCHEMA, Dialect::Postgres, NAME)).await;
        prepared.map_err(|_| no_answer(STATEMENT_TIMEOUT))??;
        Ok(connection)
    }
}

fn limited<'a, T: 'a>(limit: Duration, work: impl Future<Output = sqlx::Result<T>> + Send + 'a) -> Work<'a, T> {
    Box::pin(async move {
        timeout(limit, work).await.map_err(|_| no_answer(limit))?.map_err(|error| Error::database(NAME, error))
    })
}

fn no_answer(limit: Duration) -> Error {
    Error::database(NAME, format!("no answer within {} seconds", limit.as_secs()))
}

/// The reasons are fixed texts, because the parser's messages can quote the URL.
fn parse(url: &str) -> Result<AnyConnectOptions, Error> {
    let options: AnyConnectOptions = url.parse().map_err(|_| Error::Url("it cannot be parsed"))?;
    let url = &options.database_url;
    if !matches!(url.scheme(), "postgres" | "postgresql") || !url.has_authority() {
        return Err(Error::Url("it does not start with postgres://"));
    }
    // An unencoded `/` or `#` in the password moves the rest of it to places that messages show.
    if url.path().contains('@') || url.fragment().is_some() {
        return Err(Error::Url("it has a special character in an unexpected place"));
    }
    let is_known = |key: &str| key.starts_with("options[") || URL_PARAMETERS.split(' ').any(|known| known == key);
    if !url.query_pairs().all(|(key, _)| is_known(&key)) {
        return Err(Error::Url("it has an unknown parameter"));
    }
    PgConnectOptions::from_url(url).map_err(|_| Error::Url("one of its parts has an invalid value"))?;
    Ok(options)
}
