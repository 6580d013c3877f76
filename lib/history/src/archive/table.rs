//! The table of ended jobs.

use serde::{Deserialize, Serialize};

use crate::sql::{
    record::{Row, RowError, unsigned},
    schema::{Migration, Schema},
    search::Parameters,
};

/// The long texts come last, so that SQLite reads the other columns without them.
pub(super) const SCHEMA: Schema = Schema {
    table: "archive",
    without_primary_key: &[],
    migrations: &[Migration {
        sqlite: "CREATE TABLE jobs (position INTEGER PRIMARY KEY AUTOINCREMENT, source TEXT NOT NULL,
                queue TEXT NOT NULL, job BIGINT NOT NULL, last_number BIGINT NOT NULL, owner TEXT NOT NULL,
                name TEXT NOT NULL, submission TEXT NOT NULL, ended_ms BIGINT NOT NULL, moved_ms BIGINT NOT NULL,
                expires_ms BIGINT NOT NULL, records BIGINT NOT NULL, is_array BIGINT NOT NULL,
                body TEXT NOT NULL, input TEXT NOT NULL);
            CREATE UNIQUE INDEX jobs_key ON jobs (queue, job);
            CREATE INDEX jobs_owner ON jobs (queue, owner, job, ended_ms);
            CREATE INDEX jobs_name ON jobs (queue, name, job, ended_ms);
            CREATE INDEX jobs_array ON jobs (queue, job, owner, ended_ms) WHERE is_array = 1;
            CREATE INDEX jobs_submission ON jobs (submission);
            CREATE INDEX jobs_end ON jobs (ended_ms, records, queue, job);
            CREATE INDEX jobs_expiry ON jobs (expires_ms);
            CREATE TABLE cursors (name TEXT PRIMARY KEY, position BIGINT NOT NULL)",
        postgres: "",
    }],
};

/// All columns of an [`ArchivedJob`] but `input`.
pub(super) const COLUMNS: &str =
    "queue, job, last_number, owner, name, submission, ended_ms, moved_ms, expires_ms, records, is_array, body";

/// A job that has ended, with all that is needed to run it again. Times are milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArchivedJob {
    /// The id of the framework's store. A new store numbers its jobs from 1 again.
    pub queue: String,
    pub job: u64,
    /// The highest number that its elements take.
    pub last_number: u64,
    pub owner: String,
    pub name: String,
    /// The id by which a repeated submission is recognised. Empty: it has none.
    pub submission: String,
    pub ended_ms: u64,
    /// A job that was requeued comes again, and the later copy wins.
    pub moved_ms: u64,
    pub expires_ms: u64,
    /// How much it counts against the archive's limit.
    pub records: u64,
    pub is_array: bool,
    /// The job with its elements.
    pub body: String,
    /// Its script and environment. Empty in the result of a search.
    pub input: String,
}

impl ArchivedJob {
    pub(super) fn from_row(row: &dyn Row) -> Result<Self, RowError> {
        Ok(Self {
            queue: row.text("queue")?,
            job: unsigned(row, "job")?,
            last_number: unsigned(row, "last_number")?,
            owner: row.text("owner")?,
            name: row.text("name")?,
            submission: row.text("submission")?,
            ended_ms: unsigned(row, "ended_ms")?,
            moved_ms: unsigned(row, "moved_ms")?,
            expires_ms: unsigned(row, "expires_ms")?,
            records: unsigned(row, "records")?,
            is_array: unsigned(row, "is_array")? == 1,
            body: row.text("body")?,
            input: row.text("input")?,
        })
    }

    /// The statement that stores it, unless the table has a copy that is at least as new.
    pub(super) fn insertion(&self, source: &str) -> (String, Parameters) {
        let mut values = Parameters::default();
        let texts = [source, &self.queue, &self.owner, &self.name, &self.submission, &self.body, &self.input];
        let texts = texts.map(|text| values.text(text)).join(", ");
        let numbers = [
            self.job,
            self.moved_ms,
            self.last_number,
            self.ended_ms,
            self.expires_ms,
            self.records,
            self.is_array.into(),
        ];
        let numbers = numbers.map(|number| values.number(number)).join(", ");
        let statement = format!(
            "INSERT OR REPLACE INTO jobs (source, queue, owner, name, submission, body, input,
                job, moved_ms, last_number, ended_ms, expires_ms, records, is_array) SELECT {texts}, {numbers}
             WHERE NOT EXISTS (SELECT 1 FROM jobs WHERE queue = $2 AND job = $8 AND moved_ms >= $9)"
        );
        (statement, values)
    }
}
