//! Reads records and sums from the database.

use super::Accounting;
use crate::{api::Failure, term::Term};
use axum::http::StatusCode;
use batch_api::{accounting::UsageSum, listing::Selection};
use batch_core::{Caller, View, accounting::Record};
use framework_durable::now;
use history::{JobFilter, JobNumber, JobRecord, JobUsage};
use std::{ops::Range, time::Duration};
use tokio::time::timeout;

/// The most records that one listing reads.
const RECORDS_MAX: usize = 500_000;

/// The most job numbers that one listing looks up.
const NUMBERS_MAX: usize = 10_000;

/// The longest wait for a database that is known to fail. Workflow tools poll `sacct`, and must go on.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest wait for the records of jobs that have just ended.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a listing has no records.
pub(crate) enum Unread {
    TooMany(String),
    Database(String),
}

impl From<Unread> for Failure {
    fn from(unread: Unread) -> Self {
        match unread {
            Unread::TooMany(why) => Self::new(StatusCode::BAD_REQUEST, why),
            Unread::Database(why) => Self::no_database(why),
        }
    }
}

impl From<history::Error> for Unread {
    fn from(error: history::Error) -> Self {
        Self::Database(error.to_string())
    }
}

impl Accounting {
    /// The records that a selection may need besides the view. [`parse`] reads them.
    pub(crate) async fn records(
        &self,
        (term, view): (&Term, &View),
        (caller, selection): (&Caller, &Selection),
        all_attempts: bool,
    ) -> Result<Vec<JobRecord>, Unread> {
        let is_current = |number| view.resolve(number).is_some_and(|(job, _)| !view.restore.has_restored(job.id));
        let wanted = selection.jobs.iter().filter(|target| all_attempts || !is_current(target.number));
        let numbers: Vec<JobNumber> = wanted
            .map(|target| {
                let (first, last) = target.elements.as_ref().map_or((0, u32::MAX), |array| array.bounds());
                JobNumber { number: target.number.0, elements: first..=last }
            })
            .collect();
        if numbers.is_empty() && !selection.jobs.is_empty() {
            return Ok(Vec::new());
        }
        if numbers.len() > NUMBERS_MAX {
            return Err(Unread::TooMany(format!("more than {NUMBERS_MAX} past jobs are named; select them by time")));
        }
        let owners = match caller.only_user(view) {
            Some(user) => vec![user.to_owned()],
            None => selection.users.iter().cloned().collect(),
        };
        let (from, to) = selection.period.first_and_last(now().wall.0);
        if all_attempts {
            self.catch_up(term).await?;
        }
        let filter = JobFilter { numbers, owners, period: from..=to, limit: RECORDS_MAX + 1 };
        let mut records = self.unless_down(self.store.query(&filter)).await?;
        if records.len() > RECORDS_MAX {
            let why = format!("more than {RECORDS_MAX} records are selected; select fewer by id, user or time");
            return Err(Unread::TooMany(why));
        }
        records.retain(|record| {
            let job = batch_api::JobId(record.job);
            all_attempts || view.restore.has_restored(job) || !view.has_job(job, record.submitted_ms)
        });
        Ok(records)
    }

    /// The usage that the caller may see in each period, with that of running work. Periods start and end at full hours.
    pub(crate) async fn usage(
        &self,
        term: &Term,
        caller: &Caller,
        periods: &[Range<u64>],
    ) -> Result<Vec<Vec<UsageSum>>, Unread> {
        let all = loop {
            let (current, ended_ms) = term.other_work.read_own().await;
            self.catch_up(term).await?;
            let mut all: Vec<Vec<UsageSum>> = Vec::new();
            for period in periods {
                let stored = self.unless_down(self.store.usage(period.clone())).await?;
                all.push(stored.into_iter().map(sum).chain(term.view().other_usage(&current, period)).collect());
            }
            // A period that has ended meanwhile could be counted twice.
            if term.other_work.ended_ms() == ended_ms {
                break all;
            }
        };
        // What still runs after the searches was not in their results.
        let view = term.view();
        let running = view.running_usage(periods, now()).map_err(|error| Unread::TooMany(error.to_string()))?;
        let merge = |(ended, running): (Vec<UsageSum>, Vec<UsageSum>)| {
            let seen = ended.iter().chain(&running).filter(|sum| caller.sees_user(&view, &sum.user));
            UsageSum::by(seen, |sum| (&sum.user, &sum.account, &sum.partition)).into_values().collect()
        };
        Ok(all.into_iter().zip(running).map(merge).collect())
    }

    /// Writes what has ended in the last second, so that an answer has every job whose end the caller has seen.
    async fn catch_up(&self, term: &Term) -> Result<(), Unread> {
        let late = |_| {
            let waiting = term.view().unconfirmed_count();
            Unread::Database(format!("the accounting database still lacks {waiting} records; try again in a moment"))
        };
        let written = async {
            let mut views = term.views();
            let asked_ms = now().wall.0;
            drop(views.wait_for(|view| !view.step_files().any(|file| (1..=asked_ms).contains(&file.key.end_ms))).await);
            self.unless_down(self.write(term)).await
        };
        timeout(WRITE_TIMEOUT, written).await.map_err(late)?
    }

    async fn unless_down<T>(&self, work: impl Future<Output = Result<T, history::Error>>) -> Result<T, Unread> {
        let outage = self.outage.borrow().clone();
        let work = Box::pin(work);
        let Some((_, why)) = outage else { return Ok(work.await?) };
        Ok(timeout(OUTAGE_TIMEOUT, work).await.map_err(|_| Unread::Database(why))??)
    }
}

/// Reads the bodies of records.
pub(crate) fn parse(records: Vec<JobRecord>) -> Result<Vec<Record>, Unread> {
    let parse = |record: JobRecord| {
        let unreadable = |error| Unread::Database(format!("cannot read a record of job {}: {error}", record.job));
        let body: Record = serde_json::from_str(&record.body).map_err(unreadable)?;
        Ok(Record { attempt: u32::try_from(record.attempt).unwrap_or(u32::MAX), ..body })
    };
    records.into_iter().map(parse).collect()
}

fn sum(usage: JobUsage) -> UsageSum {
    UsageSum {
        user: usage.owner,
        account: usage.account,
        partition: usage.partition,
        jobs: usage.jobs,
        cpu_seconds: usage.cpu_ms as f64 / 1000.0,
        mem_seconds: usage.mem_seconds as f64,
        gpu_seconds: usage.gpu_ms as f64 / 1000.0,
    }
}
