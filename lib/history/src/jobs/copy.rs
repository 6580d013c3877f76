//! Copies the records of a SQLite file to another database.

use serde::{Deserialize, Serialize};

use super::{
    JobRecord, JobStore,
    database::Access,
    table::{COLUMNS, unsigned},
};
use crate::{Error, sql::search::Parameters};

/// The most records in a batch.
const RECORDS_MAX: usize = 500;

/// The records that follow a position in one database.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct JobBatch {
    /// The id of that database.
    pub store: String,
    pub records: Vec<JobRecord>,
    /// Where the next batch starts.
    pub position: u64,
}

impl JobStore {
    /// The next records after a position in the database `store`. Any other database only answers with its own id.
    pub async fn read(&self, store: &str, after: u64) -> Result<JobBatch, Error> {
        let mut transaction = self.database.begin(Access::Read).await?;
        let identity = "SELECT id FROM job_store".to_owned();
        let own = transaction.rows(identity, Parameters::default(), |row| row.text("id")).await?.concat();
        let mut batch = JobBatch { store: own, records: Vec::new(), position: 0 };
        // PostgreSQL has no index of positions, and all instances share it.
        if batch.store == store && self.is_local() {
            let head = "SELECT coalesce(max(position), 0) AS head FROM job_records".to_owned();
            let head = transaction.rows(head, Parameters::default(), |row| unsigned(row, "head")).await?;
            // A position from the future means that this file was restored from a backup.
            batch.position = if head.iter().any(|head| after > *head) { 0 } else { after };
            let mut values = Parameters::default();
            let statement = format!(
                "SELECT position, {COLUMNS} FROM job_records WHERE position > {} AND +framework = {}
                 ORDER BY position LIMIT {RECORDS_MAX}",
                values.number(batch.position),
                values.text(&self.framework),
            );
            let rows =
                transaction.rows(statement, values, |row| Ok((unsigned(row, "position")?, JobRecord::from_row(row)?)));
            for (position, record) in rows.await? {
                batch.position = position;
                batch.records.push(record);
            }
        }
        transaction.commit().await.map(|()| batch)
    }

    /// Stores all records of another database that this one has not read yet. `read` is that database's [`Self::read`].
    /// `store` is its id as far as it is known, and is updated.
    pub async fn pull<F>(&self, store: &mut String, read: impl Fn(String, u64) -> F) -> Result<(), Error>
    where
        F: Future<Output = Result<JobBatch, Error>>,
    {
        loop {
            let batch = read(store.clone(), self.cursor(store).await?).await?;
            if batch.store != *store {
                *store = batch.store;
            } else if batch.records.is_empty() {
                return Ok(());
            } else {
                self.receive(&batch).await?;
            }
        }
    }

    async fn cursor(&self, store: &str) -> Result<u64, Error> {
        let mut values = Parameters::default();
        let (framework, peer) = (values.text(&self.framework), values.text(store));
        let statement = format!("SELECT position FROM job_cursors WHERE framework = {framework} AND peer = {peer}");
        let mut transaction = self.database.begin(Access::Read).await?;
        let mut found = transaction.rows(statement, values, |row| unsigned(row, "position")).await?;
        transaction.commit().await.map(|()| found.pop().unwrap_or(0))
    }

    async fn receive(&self, batch: &JobBatch) -> Result<(), Error> {
        let mut transaction = self.database.begin(Access::Write).await?;
        self.insert_in(&mut transaction, &batch.records).await?;
        let mut values = Parameters::default();
        let statement = format!(
            "INSERT INTO job_cursors VALUES ({}, {}, {})
             ON CONFLICT (framework, peer) DO UPDATE SET position = excluded.position",
            values.text(&self.framework),
            values.text(&batch.store),
            values.number(batch.position),
        );
        transaction.execute(statement, values).await?;
        transaction.commit().await
    }
}
