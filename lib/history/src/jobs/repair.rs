//! Corrects the records of 0.3, which stored an attempt again after a restore, and counted suspended time as usage.
//!
//! It runs before any other use of a database. Each transaction stores its progress, so it can be interrupted.

use super::{
    JobRecord, JobStore,
    table::{COLUMNS, SAME_ATTEMPT},
    usage::Sums,
};
use crate::sql::database::{Access, Transaction};
use crate::{
    Error,
    sql::{schema::new_store_id, search::Parameters},
};

/// The name of the position that holds the last repaired job.
const PROGRESS: &str = "repaired";

/// The highest number that a column can hold.
const ALL_JOBS: u64 = i64::MAX.unsigned_abs();

/// A transaction ends with the job that reaches this number of records.
const STEP_RECORDS: usize = 10_000;

impl JobStore {
    pub(super) async fn repair(&self) -> Result<(), Error> {
        loop {
            let mut transaction = self.database.begin(Access::Write).await?;
            let after = self.position(&mut transaction, PROGRESS).await?;
            if after == ALL_JOBS {
                return transaction.commit().await;
            }
            let later = format!("framework = $1 AND job > {after}");
            let last = format!(
                "SELECT job AS number FROM job_records WHERE {later} ORDER BY job LIMIT 1 OFFSET {STEP_RECORDS}"
            );
            let last = transaction.number(last, self.parameters()).await?.unwrap_or(ALL_JOBS);
            self.repair_jobs(&mut transaction, &format!("{later} AND job <= {last}")).await?;
            self.set_position(&mut transaction, PROGRESS, last).await?;
            transaction.commit().await?;
        }
    }

    async fn repair_jobs(&self, transaction: &mut Transaction<'_>, jobs: &str) -> Result<(), Error> {
        let mut sums = Sums::default();
        // The later end is that of the restore.
        let removal = format!(
            "DELETE FROM job_records AS candidate WHERE {jobs}
             AND end_ms > (SELECT min(end_ms) FROM job_records AS known WHERE {SAME_ATTEMPT}) RETURNING {COLUMNS}"
        );
        let duplicates = transaction.rows(removal, self.parameters(), JobRecord::from_row).await?;
        if !duplicates.is_empty() && self.is_local() {
            // SQLite may use their positions again, so the cursors of other files must not apply any more.
            transaction
                .execute(format!("UPDATE job_store SET id = '{}'", new_store_id()), Parameters::default())
                .await?;
        }
        for record in &duplicates {
            sums.remove_old(record);
        }
        let suspended = format!("SELECT {COLUMNS} FROM job_records WHERE {jobs} AND body LIKE '%suspended_ms%'");
        for record in transaction.rows(suspended, self.parameters(), JobRecord::from_row).await? {
            sums.remove_old(&record);
            sums.add(&record);
        }
        sums.store(transaction, &self.framework).await
    }
}
