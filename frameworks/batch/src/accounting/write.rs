//! Sends the unconfirmed records to the database, and confirms them to the core.

use super::{Accounting, PAUSE};
use crate::{driver::Message, term::Term};
use batch_core::{
    Input,
    accounting::{Record, RecordKey},
    listing::Amounts,
};
use framework_durable::now;
use history::JobRecord;
use std::sync::Arc;

/// The most records in one transaction.
const RECORDS_MAX: usize = 500;

/// A transaction takes no more records once it has this size. PostgreSQL would refuse 256 MiB, at every retry.
const BYTES_MAX: usize = 16 << 20;

impl Accounting {
    /// Writes in the background until the term ends.
    pub(crate) fn write_during(self: &Arc<Self>, term: &Arc<Term>) {
        let (accounting, own) = (Arc::clone(self), Arc::clone(term));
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
    let (mut keys, mut rows, mut bytes) = (Vec::new(), Vec::new(), 0);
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

    #[test]
    fn large_records_take_several_transactions_and_none_is_skipped() {
        let key = RecordKey { job: batch_core::JobId(1), index: None, attempt: 0, end_ms: 0 };
        let record = JobRecord { body: "x".repeat(BYTES_MAX / 2), ..JobRecord::default() };
        let mut records = std::iter::repeat_n((key, record), 3);
        assert_eq!([(); 3].map(|()| next_batch(&mut records).0.len()), [2, 1, 0]);
    }
}
