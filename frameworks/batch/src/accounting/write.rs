//! Sends the unconfirmed records to the database, and confirms them to the core.

use super::{Accounting, PAUSE};
use crate::{driver::Message, term::Term};
use batch_api::{
    Outcome,
    listing::{Amounts, Reason, State},
    policy::Policy,
};
use batch_core::{
    Input, UsagePeriod,
    accounting::{Record, RecordKey},
};
use framework_durable::now;
use history::JobRecord;
use serde_json::json;
use std::sync::Arc;

/// The most records in one transaction.
const RECORDS_MAX: usize = 500;

/// A transaction takes no more records once it has this size. PostgreSQL would refuse 256 MiB, at every retry.
const BYTES_MAX: usize = 16 << 20;

impl Accounting {
    /// Writes in the background until the term ends.
    pub(crate) fn write_during(self: &Arc<Self>, term: &Arc<Term>) {
        let accounting = Arc::clone(self);
        let own = Arc::clone(term);
        self.outage.send_replace(None);
        tokio::spawn(term.over().run_until_cancelled_owned(async move {
            loop {
                tokio::time::sleep(PAUSE).await;
                let failure = Box::pin(accounting.write(&own)).await.err();
                accounting.note(failure);
            }
        }));
    }

    /// Writes the records of everything that has ended so far. The view only has what is stored, so the next leader
    /// derives the same records.
    pub(super) async fn write(&self, term: &Term) -> Result<(), history::Error> {
        let _writing = self.writing.lock().await;
        let view = term.view();
        let periods = term.other_work.unbilled();
        for period in periods.iter().filter(|period| term.other_work.is_own(period)) {
            self.store.insert(&rows_of_period(&view.policy, period)).await?;
        }
        term.other_work.bill(term, periods).await;
        let mut records = view.unconfirmed_records(now()).map(|(key, record)| (key, row(key, &record)));
        loop {
            let (keys, rows) = next_batch(&mut records);
            if keys.is_empty() {
                return Ok(());
            }
            self.store.insert(&rows).await?;
            term.inbox().put(Message::Input(Input::Accounted(keys))).await;
        }
    }

    fn note(&self, failure: Option<history::Error>) {
        let since = self.outage.borrow().as_ref().map(|(since, _)| *since);
        match (since, &failure) {
            (None, Some(error)) => tracing::warn!(%error, "cannot store the records of jobs; they will follow later"),
            (Some(_), None) => tracing::info!("the records of jobs are stored again"),
            _ => {}
        }
        self.outage.send_replace(failure.map(|error| (since.unwrap_or(now().wall), error.to_string())));
    }
}

fn next_batch(records: &mut impl Iterator<Item = (RecordKey, JobRecord)>) -> (Vec<RecordKey>, Vec<JobRecord>) {
    let mut keys = Vec::new();
    let mut rows = Vec::new();
    let mut bytes = 0;
    while rows.len() < RECORDS_MAX
        && bytes < BYTES_MAX
        && let Some((key, row)) = records.next()
    {
        bytes += row.body.len();
        keys.push(key);
        rows.push(row);
    }
    (keys, rows)
}

fn rows_of_period(policy: &Policy, period: &UsagePeriod) -> Vec<JobRecord> {
    // A standby of 0.3 stores these where its searches find them, so it has to be able to read the body.
    let state = State::Ended(Outcome::Completed);
    let row = json!({"job": 0, "name": "", "request": 0, "state": state, "reason": Reason::None, "submitted_ms": 0, "end_ms": 0});
    let body = json!({"request": {}, "row": row}).to_string();
    let row = |(position, (owner, used)): (i64, (&String, &[u64; 3]))| JobRecord {
        owner: owner.clone(),
        body: body.clone(),
        account: policy.default_account(owner).unwrap_or_default().to_owned(),
        ..JobRecord::of_other_work(period.end_ms, position, *used)
    };
    (0..).zip(&period.used).map(row).collect()
}

fn row(key: RecordKey, record: &Record) -> JobRecord {
    let held: Amounts = record.row.run.iter().flat_map(|run| &run.hosts).map(|(_, held)| *held).sum();
    JobRecord {
        job: key.job.0,
        element: key.index.map_or(-1, i64::from),
        number: record.number(),
        attempt: key.attempt.into(),
        owner: record.request.user.clone(),
        account: record.label("account").to_owned(),
        partition: record.label("partition").to_owned(),
        submitted_ms: record.row.submitted_ms,
        start_ms: record.row.start_ms.unwrap_or(0),
        end_ms: key.end_ms,
        cpus: held.cpus,
        mem: held.mem,
        gpus: held.gpus,
        body: serde_json::to_string(record).expect("a record has only texts and whole numbers"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn other_work_is_summed_once_and_listed_as_no_job() {
        let directory = tempfile::tempdir().unwrap();
        let store = history::JobStore::new(&directory.path().join("file"), None, "batch").unwrap();
        let period = UsagePeriod { end_ms: 3_600_000, used: [("ann".to_owned(), [1500, 2000, 0])].into() };
        let rows = rows_of_period(&Policy::default(), &period);
        for _leader in 0..2 {
            store.insert(&rows).await.unwrap();
        }
        let expected = history::JobUsage { owner: "ann".into(), cpu_ms: 1500, mem_seconds: 2, ..Default::default() };
        assert_eq!(store.usage(0..3_600_000).await.unwrap(), [expected]);
        let all = history::JobFilter { numbers: Vec::new(), owners: Vec::new(), period: 0..=u64::MAX, limit: 9 };
        assert_eq!(store.query(&all).await.unwrap(), []);
        assert!(crate::accounting::parse(rows).is_ok());
    }

    #[test]
    fn large_records_take_several_transactions_and_none_is_skipped() {
        let key = RecordKey { job: batch_api::JobId(1), index: None, attempt: 0, end_ms: 0 };
        let record = JobRecord { body: "x".repeat(BYTES_MAX / 2), ..JobRecord::default() };
        let mut records = std::iter::repeat_n((key, record), 3);
        assert_eq!([(); 3].map(|()| next_batch(&mut records).0.len()), [2, 1, 0]);
    }
}
