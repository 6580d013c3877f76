//! Keeps ended jobs after they have left the batch framework's store, until they expire.
//!
//! It is always a SQLite file. It has users' scripts and environments, which readers of a shared database must not see.

mod replica;
mod table;

use std::{fmt, path::Path, sync::Mutex};

pub use self::table::ArchivedJob;
use self::table::{COLUMNS, SCHEMA};
use crate::{
    Error,
    exchange::Replica,
    sql::{
        database::{Access, Database},
        record::{Row, RowError, unsigned},
        search::Parameters,
    },
};

/// The most jobs that one transaction removes, so that other writes need not wait long.
const REMOVAL_STEP: u64 = 2000;

pub struct JobArchive {
    database: Database,
    /// The store that answered the last pull.
    last_pulled: Mutex<String>,
}

/// Conditions that a job must all meet.
#[derive(Debug, Clone, Default)]
pub struct ArchiveFilter {
    pub queue: String,
    /// The earliest end, in milliseconds since 1970.
    pub from_ms: u64,
    pub owner: Option<String>,
    pub name: Option<String>,
    pub only_arrays: bool,
}

impl JobArchive {
    /// The file is not opened before its first use.
    pub fn new(file: &Path) -> Result<Self, Error> {
        Ok(Self { database: Database::new(file, None, SCHEMA)?, last_pulled: Mutex::default() })
    }

    /// Stores all or none. Returns the position that a peer has reached once it has them.
    pub async fn insert(&self, jobs: &[ArchivedJob]) -> Result<u64, Error> {
        self.insert_from("", jobs).await?;
        self.head().await
    }

    /// The job that has this number itself, or for one of its elements.
    pub async fn find(&self, queue: &str, number: u64) -> Result<Option<ArchivedJob>, Error> {
        let mut values = Parameters::default();
        let queue = values.text(queue);
        let number = values.number(number);
        let nearest = format!("SELECT MAX(job) FROM jobs WHERE queue = {queue} AND job <= {number}");
        self.one(&format!("queue = {queue} AND job = ({nearest}) AND last_number >= {number}"), values).await
    }

    pub async fn find_submission(&self, queue: &str, submission: &str) -> Result<Option<ArchivedJob>, Error> {
        let mut values = Parameters::default();
        let condition = format!("+queue = {} AND submission = {}", values.text(queue), values.text(submission));
        self.one(&condition, values).await
    }

    /// The numbers of the jobs that match, in ascending order.
    pub async fn search(&self, filter: &ArchiveFilter) -> Result<Vec<u64>, Error> {
        let mut values = Parameters::default();
        // Each of these indexes has all that the search needs, so it skips the table with its long rows.
        let (index, further) = match (&filter.name, &filter.owner) {
            (Some(name), _) => ("jobs_name", format!("name = {} AND", values.text(name))),
            (None, _) if filter.only_arrays => ("jobs_array", String::new()),
            (None, Some(_)) => ("jobs_owner", String::new()),
            (None, None) => ("jobs_end", String::new()),
        };
        let owner =
            filter.owner.as_ref().map(|owner| format!("owner = {} AND", values.text(owner))).unwrap_or_default();
        let arrays = if filter.only_arrays { "is_array = 1 AND" } else { "" };
        let queue = values.text(&filter.queue);
        let from = values.number(filter.from_ms);
        let statement = format!(
            "SELECT job FROM jobs INDEXED BY {index} WHERE {further} {owner} {arrays} queue = {queue}
             AND ended_ms >= {from} ORDER BY job"
        );
        self.select(statement, values, |row| unsigned(row, "job")).await
    }

    /// The jobs with these numbers, without their scripts and environments.
    pub async fn summaries(&self, queue: &str, jobs: &[u64]) -> Result<Vec<ArchivedJob>, Error> {
        let mut values = Parameters::default();
        let queue = values.text(queue);
        let jobs = values.text(&format!("{jobs:?}"));
        let selection = format!("queue = {queue} AND job IN (SELECT value FROM json_each({jobs}))");
        self.select(format!("SELECT {COLUMNS}, '' AS input FROM jobs WHERE {selection}"), values, ArchivedJob::from_row)
            .await
    }

    /// Removes the jobs that have expired at this time.
    pub async fn remove_expired(&self, now_ms: u64) -> Result<(), Error> {
        self.remove_up_to("expires_ms", now_ms).await
    }

    /// Removes the oldest jobs beyond so many records. It reads a whole index.
    pub async fn remove_excess(&self, records_max: u64) -> Result<(), Error> {
        let mut values = Parameters::default();
        values.number(records_max);
        let statement =
            "SELECT ended_ms AS number FROM (SELECT ended_ms, SUM(records) OVER (ORDER BY ended_ms DESC) AS newer
                         FROM jobs) WHERE newer > $1 LIMIT 1";
        self.remove_up_to("ended_ms", self.number(statement, values).await?).await
    }

    async fn remove_up_to(&self, column: &str, time_ms: u64) -> Result<(), Error> {
        loop {
            let mut transaction = self.database.begin(Access::Write).await?;
            let mut values = Parameters::default();
            let old =
                format!("SELECT position FROM jobs WHERE {column} <= {} LIMIT {REMOVAL_STEP}", values.number(time_ms));
            let statement = format!("DELETE FROM jobs WHERE position IN ({old}) RETURNING position");
            let removed = transaction.rows(statement, values, |_| Ok(())).await?;
            transaction.commit().await?;
            if removed.is_empty() {
                return Ok(());
            }
        }
    }

    async fn insert_from(&self, source: &str, jobs: &[ArchivedJob]) -> Result<(), Error> {
        if jobs.is_empty() {
            return Ok(());
        }
        let mut transaction = self.database.begin(Access::Write).await?;
        for job in jobs {
            let (statement, values) = job.insertion(source);
            transaction.execute(statement, values).await?;
        }
        transaction.commit().await
    }

    async fn one(&self, condition: &str, values: Parameters) -> Result<Option<ArchivedJob>, Error> {
        let statement = format!("SELECT {COLUMNS}, input FROM jobs WHERE {condition} LIMIT 1");
        Ok(self.select(statement, values, ArchivedJob::from_row).await?.pop())
    }

    /// The column `number` of a statement's only row, or 0.
    async fn number(&self, statement: &str, values: Parameters) -> Result<u64, Error> {
        Ok(self.select(statement.to_owned(), values, |row| unsigned(row, "number")).await?.pop().unwrap_or(0))
    }

    async fn select<T>(
        &self,
        statement: String,
        values: Parameters,
        read: fn(&dyn Row) -> Result<T, RowError>,
    ) -> Result<Vec<T>, Error> {
        let mut transaction = Box::pin(self.database.begin(Access::Read)).await?;
        let rows = transaction.rows(statement, values, read).await?;
        transaction.commit().await.map(|()| rows)
    }
}

impl fmt::Debug for JobArchive {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("JobArchive")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(job: u64, last_number: u64, owner: &str) -> ArchivedJob {
        let queue = "q".to_owned();
        let owner = owner.to_owned();
        let submission = format!("id {job}");
        let body = "b".repeat(100_000);
        let input = "input".to_owned();
        let texts = ArchivedJob {
            is_array: last_number > job,
            queue,
            owner,
            submission,
            body,
            input,
            ..ArchivedJob::default()
        };
        ArchivedJob { job, last_number, ended_ms: job, moved_ms: 1, expires_ms: job + 100, records: 2, ..texts }
    }

    async fn all(archive: &JobArchive) -> Vec<u64> {
        archive.search(&ArchiveFilter { queue: "q".to_owned(), ..ArchiveFilter::default() }).await.unwrap()
    }

    #[tokio::test]
    async fn jobs_are_found_until_they_are_too_old_or_too_many() {
        let directory = tempfile::tempdir().unwrap();
        let archive = JobArchive::new(&directory.path().join("file")).unwrap();
        archive.insert(&[job(1, 1, "ann"), job(2, 5, "bob"), job(7, 7, "ann")]).await.unwrap();
        assert_eq!(archive.find("q", 4).await.unwrap(), Some(job(2, 5, "bob")));
        assert_eq!([archive.find("q", 6).await.unwrap(), archive.find("other", 1).await.unwrap()], [None, None]);
        assert_eq!(archive.find_submission("q", "id 7").await.unwrap().unwrap().job, 7);
        for name in [None, Some(String::new())] {
            let filter = ArchiveFilter {
                queue: "q".to_owned(),
                from_ms: 2,
                owner: Some("ann".to_owned()),
                name,
                only_arrays: false,
            };
            assert_eq!(archive.search(&filter).await.unwrap(), [7]);
        }
        let arrays = ArchiveFilter { queue: "q".to_owned(), only_arrays: true, ..ArchiveFilter::default() };
        assert_eq!(archive.search(&arrays).await.unwrap(), [2]);
        let summary = ArchivedJob { input: String::new(), ..job(7, 7, "ann") };
        assert_eq!(archive.summaries("q", &[6, 7]).await.unwrap(), [summary]);
        archive.remove_excess(6).await.unwrap();
        archive.remove_expired(101).await.unwrap();
        assert_eq!(all(&archive).await, [2, 7]);
        archive.remove_excess(3).await.unwrap();
        assert_eq!(all(&archive).await, [7]);
    }

    #[tokio::test]
    async fn after_an_exchange_both_files_have_the_newest_copy_of_each_job() {
        let directory = tempfile::tempdir().unwrap();
        let [one, other] = ["one", "other"].map(|name| JobArchive::new(&directory.path().join(name)).unwrap());
        one.insert(&(1..=20).map(|number| job(number, number, "ann")).collect::<Vec<_>>()).await.unwrap();
        let requeued = ArchivedJob { moved_ms: 2, ..job(3, 3, "ann") };
        other.insert(&[requeued.clone(), job(30, 30, "bob")]).await.unwrap();
        other.exchange(&one).await.unwrap();
        let heads = (one.head().await.unwrap(), other.head().await.unwrap());
        other.exchange(&one).await.unwrap();
        assert_eq!((one.head().await.unwrap(), other.head().await.unwrap()), heads);
        for archive in [one, other] {
            assert_eq!(
                (all(&archive).await.len(), archive.find("q", 3).await.unwrap().as_ref()),
                (21, Some(&requeued))
            );
        }
    }
}
