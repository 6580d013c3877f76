//! The records in a backup.

use history::{Error, JobRecord, JobStore};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// Answers with a [`Page`].
pub const PATH: &str = "/v1/accounting/backup";

/// Consecutive records. Later releases must be able to read it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Page {
    pub(crate) records: Vec<JobRecord>,
}

impl Page {
    /// The query that asks for the next page. None: this page is empty, and there are no more.
    #[must_use]
    pub fn next_query(&self) -> Option<String> {
        let (job, element, attempt, end_ms) = self.records.last()?.key();
        Some(format!("job={job}&element={element}&attempt={attempt}&end_ms={end_ms}"))
    }
}

/// Adds records to one instance's SQLite file. The instance passes them on to the others, or to PostgreSQL.
#[derive(Debug)]
pub struct Restore(JobStore);

impl Restore {
    /// Opens or creates the file in the instance's directory.
    pub async fn begin(directory: &Path, framework: &str) -> Result<Self, Error> {
        let store = JobStore::new(&directory.join(super::FILE), None, framework)?;
        Box::pin(store.insert(&[])).await?;
        Ok(Self(store))
    }

    /// It is safe to repeat.
    pub async fn add(&self, page: &Page) -> Result<(), Error> {
        Box::pin(self.0.insert(&page.records)).await
    }
}
