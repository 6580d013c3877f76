//! The permanent records of a batch framework's jobs, and their sums by hour.
//!
//! Unlike a [`Log`](crate::Log), the store has one database and no queue: the framework keeps a record until it is stored.

mod copy;
mod database;
mod filter;
mod table;
mod usage;

use std::{collections::BTreeSet, fmt, path::Path};

pub use self::{
    copy::JobBatch,
    filter::{JobFilter, JobNumber},
    table::JobRecord,
    usage::JobUsage,
};
use self::{
    database::{Access, Database, Transaction},
    table::COLUMNS,
};
use crate::{Error, sql::search::Parameters};

pub struct JobStore {
    database: Database,
    /// The name of the framework. Several may share a database.
    framework: String,
}

impl JobStore {
    /// Uses PostgreSQL if it has a URL, and otherwise the file. Neither is opened before its first use.
    pub fn new(file: &Path, postgres: Option<&str>, framework: &str) -> Result<Self, Error> {
        Ok(Self { database: Database::new(file, postgres)?, framework: table::name(framework) })
    }

    /// Whether the records are in a SQLite file.
    #[must_use]
    pub const fn is_local(&self) -> bool {
        matches!(self.database, Database::Sqlite { .. })
    }

    /// Stores the records whose keys are new, and adds them to the sums, all or none. It is safe to repeat.
    pub async fn insert(&self, records: &[JobRecord]) -> Result<(), Error> {
        let mut transaction = self.database.begin(Access::Write).await?;
        self.insert_in(&mut transaction, records).await?;
        transaction.commit().await
    }

    async fn insert_in(&self, transaction: &mut Transaction<'_>, records: &[JobRecord]) -> Result<(), Error> {
        if records.is_empty() {
            return Ok(());
        }
        let (rows, mut values): (Vec<_>, _) = (records.iter().map(JobRecord::to_row).collect(), Parameters::default());
        let statement = format!(
            "INSERT INTO job_records (framework, {COLUMNS}, span) {}
             ON CONFLICT DO NOTHING RETURNING job, element, attempt, end_ms",
            table::selection(transaction.dialect(), &self.framework, &rows, &mut values)
        );
        let mut keys = BTreeSet::from_iter(transaction.rows(statement, values, JobRecord::read_key).await?);
        let added: Vec<&JobRecord> = records.iter().filter(|record| keys.remove(&record.key())).collect();
        usage::add(transaction, &self.framework, &added).await
    }
}

impl fmt::Debug for JobStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("JobStore").field(&self.framework).finish()
    }
}
