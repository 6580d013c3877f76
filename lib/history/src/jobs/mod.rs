//! The permanent records of a batch framework's jobs, and their sums by hour.
//!
//! Unlike a [`Log`](crate::Log), the store has one database and no queue: the framework keeps a record until it is stored.

mod filter;
mod pages;
mod repair;
mod replica;
mod restored;
mod table;
mod usage;

use std::{collections::BTreeSet, fmt, path::Path, sync::Mutex};

use tokio::sync::OnceCell;

use self::table::{COLUMNS, SAME_ATTEMPT};
pub use self::{
    filter::{JobFilter, JobNumber},
    table::{JobKey, JobRecord},
    usage::JobUsage,
};
use crate::sql::database::{Access, Database, Transaction};
use crate::{Error, sql::search::Parameters};

pub struct JobStore {
    database: Database,
    /// The name of the framework. Several may share a database.
    framework: String,
    repaired: OnceCell<()>,
    /// The store that answered the last pull.
    last_pulled: Mutex<String>,
}

impl JobStore {
    /// Uses PostgreSQL if it has a URL, and otherwise the file. Neither is opened before its first use.
    pub fn new(file: &Path, postgres: Option<&str>, framework: &str) -> Result<Self, Error> {
        Ok(Self {
            database: Database::new(file, postgres, table::SCHEMA)?,
            framework: table::name(framework),
            repaired: OnceCell::new(),
            last_pulled: Mutex::default(),
        })
    }

    /// Whether the records are in a SQLite file.
    #[must_use]
    pub const fn is_local(&self) -> bool {
        matches!(self.database, Database::Sqlite { .. })
    }

    /// Stores the records of new attempts, and adds them to the sums, all or none. It is safe to repeat.
    pub async fn insert(&self, records: &[JobRecord]) -> Result<(), Error> {
        let mut transaction = self.begin(Access::Write).await?;
        self.insert_in(&mut transaction, records).await?;
        transaction.commit().await
    }

    async fn begin(&self, access: Access) -> Result<Transaction<'_>, Error> {
        self.repaired.get_or_try_init(|| Box::pin(self.repair())).await?;
        self.database.begin(access).await
    }

    async fn insert_in(&self, transaction: &mut Transaction<'_>, records: &[JobRecord]) -> Result<(), Error> {
        if records.is_empty() {
            return Ok(());
        }
        let mut attempts = BTreeSet::new();
        let records: Vec<&JobRecord> = records.iter().filter(|record| attempts.insert(record.attempt_id())).collect();
        let mut sums = usage::Sums::default();
        let known = self.insert_new(transaction, records, &mut sums).await?;
        Box::pin(self.replace_restored(transaction, known, &mut sums)).await?;
        sums.store(transaction, &self.framework).await
    }

    /// Returns the records of the attempts that the store already had.
    async fn insert_new<'a>(
        &self,
        transaction: &mut Transaction<'_>,
        mut records: Vec<&'a JobRecord>,
        sums: &mut usage::Sums,
    ) -> Result<Vec<&'a JobRecord>, Error> {
        let (candidates, values) = self.candidates(transaction, &records);
        let statement = format!(
            "{candidates} INSERT INTO job_records (framework, {COLUMNS}, span) SELECT * FROM candidate
             WHERE (SELECT 1 FROM job_records AS known WHERE {SAME_ATTEMPT} LIMIT 1) IS NULL
             ON CONFLICT DO NOTHING RETURNING job, element, attempt, end_ms"
        );
        let mut keys = BTreeSet::from_iter(transaction.rows(statement, values, JobRecord::read_key).await?);
        records.extract_if(.., |record| keys.remove(&record.key())).for_each(|record| sums.add(record));
        Ok(records)
    }

    /// The start of a statement that has these records as the table `candidate`.
    fn candidates(&self, transaction: &Transaction<'_>, records: &[&JobRecord]) -> (String, Parameters) {
        let rows: Vec<_> = records.iter().map(|record| record.to_row()).collect();
        let mut values = Parameters::default();
        let selection = table::selection(transaction.dialect(), &self.framework, &rows, &mut values);
        (format!("WITH candidate (framework, {COLUMNS}, span) AS ({selection})"), values)
    }
}

impl fmt::Debug for JobStore {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("JobStore").field(&self.framework).finish()
    }
}
