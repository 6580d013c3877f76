//! A standby exchanges records and archived jobs with the leader's SQLite files.

use crate::{
    accounting::{Accounting, RECORDS_PATH},
    archive::{self, Archive},
    term::Term,
};
use axum::http::Method;
use framework_durable::{Leadership, proxy::Proxy};
use history::{Batch, Error, Peer};
use membership::Member;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{sync::Arc, time::Duration};

/// The time between two exchanges.
const PAUSE: Duration = Duration::from_secs(1);

/// A failure is logged after this many in a row. Fewer are normal when the leader changes.
const FAILURES_UNLOGGED: u64 = 30;

/// A [`Batch`] as JSON.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RecordBatch<R> {
    pub(crate) store: String,
    pub(crate) records: Vec<R>,
    pub(crate) position: u64,
}

/// One of the leader's files.
struct Leader<'a> {
    proxy: &'a Proxy,
    address: &'a str,
    has_tls: bool,
    /// Where it serves [`Peer::read`] and [`Peer::receive`].
    path: &'static str,
}

/// Exchanges whenever another instance leads. It never returns.
pub(crate) async fn run(
    accounting: Option<Arc<Accounting>>,
    archive: Arc<Archive>,
    leadership: Arc<Leadership<Term>>,
    member: Member,
) {
    let proxy = Proxy::new(member.credential());
    let mut failures = 0;
    loop {
        if let Some(address) = leadership.other_leader() {
            let leader =
                Leader { proxy: &proxy, address: &address, has_tls: member.scheme() == "https", path: RECORDS_PATH };
            let exchanged = tokio::select! {
                exchanged = Box::pin(exchange(accounting.as_deref(), &archive, leader)) => exchanged,
                () = leadership.replaced(&address) => Ok(()),
            };
            failures = if exchanged.is_ok() { 0 } else { failures + 1 };
            if let (Err(error), FAILURES_UNLOGGED) = (exchanged, failures) {
                tracing::warn!(%error, "cannot copy the records of jobs; trying again");
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// The records come first, because the leader forgets a job's record once a standby has the archived job.
async fn exchange(accounting: Option<&Accounting>, archive: &Archive, leader: Leader<'_>) -> Result<(), Error> {
    if let Some(store) = accounting.map(|accounting| &accounting.store).filter(|store| store.is_local()) {
        // A leader of 0.3 refuses the push, so the pull does not depend on it.
        let pushed = Box::pin(store.push(&leader)).await;
        Box::pin(store.pull(&leader)).await.and(pushed)?;
    }
    Box::pin(archive.file.exchange(&Leader { path: archive::PATH, ..leader })).await
}

impl Leader<'_> {
    async fn ask<R: DeserializeOwned>(
        &self,
        method: Method,
        query: &[(&str, String)],
        body: Vec<u8>,
    ) -> Result<RecordBatch<R>, String> {
        let answer = Box::pin(self.proxy.ask(self.address, self.has_tls, (method, self.path), query, body)).await?;
        serde_json::from_slice(&answer).map_err(|error| error.to_string())
    }
}

impl<R: Serialize + DeserializeOwned + Send> Peer<R> for Leader<'_> {
    type Error = String;

    async fn receive(&self, from_store: &str, records: Vec<R>) -> Result<String, String> {
        let batch = RecordBatch { store: from_store.to_owned(), records, position: 0 };
        let body = serde_json::to_vec(&batch).map_err(|error| error.to_string())?;
        Ok(self.ask::<R>(Method::POST, &[], body).await?.store)
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch<R>, String> {
        let query =
            [("store", positions_of.to_owned()), ("after", after.to_string()), ("reader", for_store.to_owned())];
        let RecordBatch { store, records, position } = self.ask(Method::GET, &query, Vec::new()).await?;
        Ok(Batch { store, entries: records, position })
    }
}
