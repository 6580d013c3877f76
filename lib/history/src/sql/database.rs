//! One transaction in either database.

use std::path::{Path, PathBuf};

use sqlx::Any;
use tokio::sync::OnceCell;

use crate::{
    Error,
    postgres::{self, Connection, Postgres},
    sql::{
        dialect::Dialect,
        record::{Row, RowError, unsigned},
        schema::Schema,
        search::{self, Parameters},
    },
    sqlite::Pools,
};

/// It connects on first use, and again after a failure.
pub(crate) enum Database {
    Sqlite { path: PathBuf, name: String, schema: Schema, pools: OnceCell<Pools> },
    Postgres(Box<Postgres<()>>),
}

/// Dropping it undoes its changes.
pub(crate) enum Transaction<'a> {
    Sqlite(&'a str, sqlx::Transaction<'static, Any>),
    Postgres(&'a Postgres<()>, Connection),
}

#[derive(Clone, Copy)]
pub(crate) enum Access {
    Read,
    Write,
}

impl Database {
    pub(crate) fn new(file: &Path, postgres: Option<&str>, schema: Schema) -> Result<Self, Error> {
        sqlx::any::install_default_drivers();
        Ok(match postgres {
            Some(url) => Self::Postgres(Box::new(Postgres::with_schema(url, schema)?)),
            None => {
                Self::Sqlite { path: file.to_owned(), name: file.display().to_string(), schema, pools: OnceCell::new() }
            }
        })
    }

    pub(crate) async fn begin(&self, access: Access) -> Result<Transaction<'_>, Error> {
        match self {
            Self::Postgres(postgres) => {
                let connection = postgres.begin().await?;
                if matches!(access, Access::Write) {
                    // As in SQLite, there is one writer at a time. Two could each add a record of the same attempt.
                    connection.rows("SELECT 1 FROM pg_advisory_xact_lock(31651020327642483)", &[]).await?;
                }
                Ok(Transaction::Postgres(postgres, connection))
            }
            Self::Sqlite { path, name, schema, pools } => {
                let pools = pools.get_or_try_init(|| Box::pin(Pools::open(path, name, *schema))).await?;
                let begun = match access {
                    Access::Read => Box::pin(pools.readers.begin()).await,
                    Access::Write => Box::pin(pools.writer.begin_with("BEGIN IMMEDIATE")).await,
                };
                Ok(Transaction::Sqlite(name, begun.map_err(|error| Error::database(name, error))?))
            }
        }
    }
}

impl Transaction<'_> {
    pub(crate) const fn dialect(&self) -> Dialect {
        match self {
            Self::Sqlite(..) => Dialect::Sqlite,
            Self::Postgres(..) => Dialect::Postgres,
        }
    }

    pub(crate) async fn rows<T>(
        &mut self,
        statement: String,
        parameters: Parameters,
        read: fn(&dyn Row) -> Result<T, RowError>,
    ) -> Result<Vec<T>, Error> {
        match self {
            Self::Sqlite(name, transaction) => {
                let rows = Box::pin(search::rows(transaction, statement, parameters)).await;
                let rows = rows.map_err(|error| Error::database(name, error))?;
                rows.into_iter().map(|row| read(&row).map_err(|error| Error::database(name, error))).collect()
            }
            Self::Postgres(_, connection) => {
                let rows = connection.rows(&statement, &parameters.0).await?;
                rows.into_iter().map(|row| read(&row).map_err(|error| Error::database(postgres::NAME, error))).collect()
            }
        }
    }

    /// The column `number` of a statement's only row, if it has one.
    pub(crate) async fn number(&mut self, statement: String, parameters: Parameters) -> Result<Option<u64>, Error> {
        Ok(self.rows(statement, parameters, |row| unsigned(row, "number")).await?.pop())
    }

    pub(crate) async fn execute(&mut self, statement: String, parameters: Parameters) -> Result<(), Error> {
        self.rows(statement, parameters, |_| Ok(())).await.map(drop)
    }

    pub(crate) async fn commit(self) -> Result<(), Error> {
        match self {
            Self::Sqlite(name, transaction) => transaction.commit().await.map_err(|error| Error::database(name, error)),
            Self::Postgres(postgres, connection) => postgres.commit(connection).await,
        }
    }
}
