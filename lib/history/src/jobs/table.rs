//! The table of records.

use serde::{Deserialize, Serialize};

use crate::sql::{
    dialect::Dialect,
    record::{Field, Row, RowError, fit, signed, unsigned},
    schema::{Migration, Schema},
    search::Parameters,
};

/// The most bytes of a name in a column. PostgreSQL refuses long entries in an index.
const NAME_BYTES_MAX: usize = 256;

/// The longest times from submission to end in each class of records, in hours. The last class has no limit. Within a
/// class, the records that overlap a period are close together in an index by end.
pub(super) const SPAN_HOURS: [u64; 4] = [1, 24, 8 * 24, 64 * 24];

pub(super) const HOUR_MS: u64 = 3_600_000;

macro_rules! tables {
    ($position:literal, $clustered:literal) => {
        concat!(
            "CREATE TABLE job_records (position ",
            $position,
            ", framework TEXT NOT NULL, job BIGINT NOT NULL,
                element BIGINT NOT NULL, number BIGINT NOT NULL, attempt BIGINT NOT NULL, owner TEXT NOT NULL,
                account TEXT NOT NULL, partition_name TEXT NOT NULL, submitted_ms BIGINT NOT NULL,
                start_ms BIGINT NOT NULL, end_ms BIGINT NOT NULL, cpus BIGINT NOT NULL, mem BIGINT NOT NULL,
                gpus BIGINT NOT NULL, span BIGINT NOT NULL, body TEXT NOT NULL);
            CREATE UNIQUE INDEX job_records_key ON job_records (framework, job, element, attempt, end_ms);
            CREATE INDEX job_records_owner ON job_records (owner, span, end_ms);
            CREATE INDEX job_records_end ON job_records (span, end_ms);
            CREATE TABLE job_usage (framework TEXT NOT NULL, hour BIGINT NOT NULL, owner TEXT NOT NULL,
                account TEXT NOT NULL, partition_name TEXT NOT NULL, jobs BIGINT NOT NULL, cpu_ms BIGINT NOT NULL,
                mem_seconds BIGINT NOT NULL, gpu_ms BIGINT NOT NULL,
                PRIMARY KEY (framework, hour, owner, account, partition_name)) ",
            $clustered,
            ";
            CREATE TABLE job_cursors (framework TEXT NOT NULL, peer TEXT NOT NULL, position BIGINT NOT NULL,
                PRIMARY KEY (framework, peer))"
        )
    };
}

pub(super) const SCHEMA: Schema = Schema {
    table: "job_store",
    without_primary_key: &[("job_records", "job_records_key")],
    migrations: &[Migration {
        sqlite: tables!("INTEGER PRIMARY KEY", "WITHOUT ROWID"),
        postgres: tables!("BIGINT GENERATED ALWAYS AS IDENTITY", ""),
    }],
};

pub(super) const COLUMNS: &str = "job, element, number, attempt, owner, account, partition_name, submitted_ms, start_ms, end_ms, cpus, mem, gpus, body";

/// The condition that the rows `known` and `candidate` have the same [`JobRecord::attempt_id`]. It is no index, because
/// 0.3 must be able to use the same tables during an upgrade.
pub(super) const SAME_ATTEMPT: &str = "known.framework = candidate.framework AND known.job = candidate.job
    AND known.element = candidate.element AND known.attempt = candidate.attempt
    AND known.submitted_ms = candidate.submitted_ms AND (known.start_ms = 0) = (candidate.start_ms = 0)";

/// A record's place in the table's index: its job, element, attempt and end.
pub type JobKey = (u64, i64, u64, u64);

/// One attempt of a job, or elements that never started. Times are milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobRecord {
    pub job: u64,
    /// The index in its array, or -1 for the elements that never started.
    pub element: i64,
    /// The element's own job number.
    pub number: u64,
    pub attempt: u64,
    pub owner: String,
    pub account: String,
    pub partition: String,
    pub submitted_ms: u64,
    /// 0: it never started.
    pub start_ms: u64,
    pub end_ms: u64,
    pub cpus: u64,
    /// In MiB.
    pub mem: u64,
    pub gpus: u64,
    /// Everything that the framework knows, as JSON.
    pub body: String,
}

impl JobRecord {
    /// What one owner has held outside of jobs in a period: CPUs, MiB and GPUs, each times milliseconds. Only the sums
    /// show it. `position` tells the owners of a period apart.
    #[must_use]
    pub fn of_other_work(end_ms: u64, position: i64, [cpus, mem, gpus]: [u64; 3]) -> Self {
        // No job has the number 0. The sums multiply the amounts by this one millisecond.
        let times = Self { submitted_ms: end_ms, start_ms: end_ms.saturating_sub(1), end_ms, ..Self::default() };
        Self { element: position, attempt: end_ms, cpus, mem, gpus, ..times }
    }

    /// The store keeps one record with each id. The submission tells jobs apart whose number was used again. An
    /// element that is cancelled before a retry has the number of its last attempt, but no start.
    pub(super) const fn attempt_id(&self) -> (u64, i64, u64, u64, bool) {
        (self.job, self.element, self.attempt, self.submitted_ms, self.start_ms == 0)
    }

    /// How long it was suspended. Few records have this field, so the others are not parsed.
    pub(super) fn suspended_ms(&self) -> u64 {
        let body = Some(&self.body).filter(|body| body.contains("suspended_ms"));
        let body = body.and_then(|body| serde_json::from_str::<serde_json::Value>(body).ok());
        body.and_then(|body| body.pointer("/row/run/suspended_ms")?.as_u64()).unwrap_or(0)
    }

    #[must_use]
    pub const fn key(&self) -> JobKey {
        (self.job, self.element, self.attempt, self.end_ms)
    }

    pub(super) fn read_key(row: &dyn Row) -> Result<JobKey, RowError> {
        Ok((unsigned(row, "job")?, row.number("element")?, unsigned(row, "attempt")?, unsigned(row, "end_ms")?))
    }

    /// The values of [`COLUMNS`], and the class in [`SPAN_HOURS`].
    pub(super) fn to_row(&self) -> Vec<Field<'_>> {
        let number = |number| Field::Number(signed(number));
        let span_ms = self.end_ms.saturating_sub(self.submitted_ms);
        let span = SPAN_HOURS.partition_point(|hours| hours * HOUR_MS < span_ms);
        // Other work is in a class that no search by time reads.
        let span = if self.job == 0 { SPAN_HOURS.len() + 1 } else { span };
        let mut row = vec![number(self.job), Field::Number(self.element), number(self.number), number(self.attempt)];
        row.extend([&self.owner, &self.account, &self.partition].map(|text| Field::Text(name(text).into())));
        row.extend([self.submitted_ms, self.start_ms, self.end_ms, self.cpus, self.mem, self.gpus].map(number));
        row.extend([Field::from(&self.body), number(span as u64)]);
        row
    }

    pub(super) fn from_row(row: &dyn Row) -> Result<Self, RowError> {
        let (job, element, attempt, end_ms) = Self::read_key(row)?;
        Ok(Self {
            job,
            element,
            number: unsigned(row, "number")?,
            attempt,
            owner: row.text("owner")?,
            account: row.text("account")?,
            partition: row.text("partition_name")?,
            submitted_ms: unsigned(row, "submitted_ms")?,
            start_ms: unsigned(row, "start_ms")?,
            end_ms,
            cpus: unsigned(row, "cpus")?,
            mem: unsigned(row, "mem")?,
            gpus: unsigned(row, "gpus")?,
            body: row.text("body")?,
        })
    }
}

/// A name as its column has it.
pub(super) fn name(text: &str) -> String {
    fit(text.to_owned(), NAME_BYTES_MAX)
}

/// A `SELECT` that yields these rows, each after the framework's name. As one JSON parameter, any number of rows fits
/// one statement.
pub(super) fn selection(dialect: Dialect, framework: &str, rows: &[Vec<Field<'_>>], values: &mut Parameters) -> String {
    let column = |(position, field): (usize, &Field<'_>)| match field {
        Field::Number(_) => format!("CAST(value ->> {position} AS BIGINT)"),
        Field::Text(_) | Field::Null => format!("value ->> {position}"),
    };
    let columns: Vec<String> = rows.first().into_iter().flatten().enumerate().map(column).collect();
    let framework = values.text(framework);
    let json = values.text(&serde_json::to_string(rows).expect("numbers and texts are valid JSON"));
    let table = match dialect {
        Dialect::Sqlite => format!("json_each({json})"),
        Dialect::Postgres => format!("jsonb_array_elements(CAST({json} AS jsonb))"),
    };
    // Without WHERE, SQLite reads a following ON CONFLICT as part of a join.
    format!("SELECT {framework}, {} FROM {table} WHERE true", columns.join(", "))
}
