//! Reads all records, one batch at a time.

use super::{JobKey, JobRecord, JobStore, table::COLUMNS};
use crate::sql::database::{Access, Transaction};
use crate::sql::record::unsigned;
use crate::{
    Error,
    exchange::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX},
    sql::{record::signed, search::Parameters},
};

impl JobStore {
    /// The next records in the order of their keys, for a backup. The order is the same in every database, so another
    /// leader can continue. Empty: there are no more.
    pub async fn page(&self, (job, element, attempt, end_ms): JobKey) -> Result<Vec<JobRecord>, Error> {
        let [job, attempt, end_ms] = [job, attempt, end_ms].map(signed);
        let key = "framework, job, element, attempt, end_ms";
        // With an equality, SQLite would start at the framework's first record.
        let selection =
            format!("({key}) > ($1, {job}, {element}, {attempt}, {end_ms}) AND framework <= $1 ORDER BY {key}");
        let mut transaction = self.begin(Access::Read).await?;
        let rows = self.first_rows(&mut transaction, &selection).await?;
        transaction.commit().await.map(|()| rows.into_iter().map(|(_, record)| record).collect())
    }

    /// One batch of records with their positions. `selection` is a condition and an order, with the framework as `$1`.
    pub(super) async fn first_rows(
        &self,
        transaction: &mut Transaction<'_>,
        selection: &str,
    ) -> Result<Vec<(u64, JobRecord)>, Error> {
        // A record with many steps has megabytes, so the sizes are read first.
        let sizes = format!(
            "SELECT CAST(octet_length(body) AS BIGINT) AS size FROM job_records WHERE {selection} LIMIT {BATCH_ENTRIES_MAX}"
        );
        let mut count = 0;
        let mut bytes = 0;
        for size in transaction.rows(sizes, self.parameters(), |row| unsigned(row, "size")).await? {
            count += usize::from(bytes < BATCH_BYTES_MAX as u64);
            bytes += size;
        }
        let statement = format!("SELECT position, {COLUMNS} FROM job_records WHERE {selection} LIMIT {count}");
        transaction
            .rows(statement, self.parameters(), |row| Ok((unsigned(row, "position")?, JobRecord::from_row(row)?)))
            .await
    }

    /// Parameters that start with the framework.
    pub(super) fn parameters(&self) -> Parameters {
        let mut values = Parameters::default();
        values.text(&self.framework);
        values
    }
}
