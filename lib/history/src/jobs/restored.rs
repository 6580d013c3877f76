//! Replaces a record that was made after a restore with the attempt's original record.
//!
//! The restored state lacks the real times and steps, and the database with the original may come back later.

use std::collections::BTreeSet;

use super::{
    JobRecord, JobStore,
    table::{COLUMNS, SAME_ATTEMPT},
    usage::Sums,
};
use crate::sql::database::Transaction;
use crate::{
    Error,
    sql::{record::signed, search::Parameters},
};

/// The framework's mark in the body of such a record. No text of a user can contain it, because JSON escapes quotes.
const MARK: &str = r#""is_restored":true"#;

impl JobStore {
    /// `records` are of attempts that the store already has.
    pub(super) async fn replace_restored(
        &self,
        transaction: &mut Transaction<'_>,
        mut records: Vec<&JobRecord>,
        sums: &mut Sums,
    ) -> Result<(), Error> {
        records.retain(|record| !record.body.contains(MARK));
        if records.is_empty() {
            return Ok(());
        }
        let (candidates, values) = self.candidates(transaction, &records);
        let statement = format!(
            "{candidates} SELECT job, element, attempt, end_ms FROM candidate
             WHERE (SELECT 1 FROM job_records AS known WHERE {SAME_ATTEMPT} AND known.body LIKE '%{MARK}%' LIMIT 1) = 1"
        );
        let keys = BTreeSet::from_iter(transaction.rows(statement, values, JobRecord::read_key).await?);
        records.retain(|record| keys.contains(&record.key()));
        for record in records {
            self.replace(transaction, record, sums).await?;
        }
        Ok(())
    }

    async fn replace(
        &self,
        transaction: &mut Transaction<'_>,
        record: &JobRecord,
        sums: &mut Sums,
    ) -> Result<(), Error> {
        let next_position = self.last_position(transaction).await? + 1;
        let (job, element, attempt, submitted_ms, is_unstarted) = record.attempt_id();
        let [job, attempt, submitted_ms] = [job, attempt, submitted_ms].map(signed);
        let removal = format!(
            "DELETE FROM job_records WHERE framework = $1 AND job = {job} AND element = {element} AND attempt = {attempt}
             AND submitted_ms = {submitted_ms} AND (start_ms = 0) = {is_unstarted} RETURNING {COLUMNS}"
        );
        for removed in transaction.rows(removal, self.parameters(), JobRecord::from_row).await? {
            sums.remove(&removed);
        }
        self.insert_new(transaction, vec![record], sums).await?;
        if self.is_local() {
            // SQLite may have used the removed position again, and the cursors of other files are past that.
            let last = "SELECT max(position) FROM job_records";
            let statement = format!("UPDATE job_records SET position = {next_position} WHERE position = ({last})");
            transaction.execute(statement, Parameters::default()).await?;
        }
        Ok(())
    }
}
