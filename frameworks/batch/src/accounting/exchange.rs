//! A standby exchanges records with the leader's SQLite file. With PostgreSQL, each instance hands over its file.

use super::{Accounting, PAUSE};
use crate::term::Term;
use axum::http::Method;
use framework_durable::{Leadership, proxy::Proxy};
use history::{Batch, Error, JobRecord, JobStore, Peer};
use membership::Member;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Where the leader serves [`Peer::read`] and [`Peer::receive`].
pub(crate) const RECORDS_PATH: &str = "/v1/accounting/records";

/// A failure is logged after this many in a row. Fewer are normal when the leader changes.
const FAILURES_UNLOGGED: u64 = 30;

/// A [`Batch`] as JSON.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RecordBatch {
    pub(crate) store: String,
    pub(crate) records: Vec<JobRecord>,
    pub(crate) position: u64,
}

struct Leader {
    proxy: Proxy,
    address: String,
    has_tls: bool,
}

impl Accounting {
    /// Exchanges records until nothing more can come.
    pub(crate) async fn exchange(self: Arc<Self>, leadership: Arc<Leadership<Term>>, member: Member) {
        let mut leader = Leader { proxy: Proxy::new(member.credential()), address: String::new(), has_tls: false };
        let (is_standby, mut failures) = (self.store.is_local() && leadership.is_elected(), 0);
        while is_standby || (!self.store.is_local() && self.file.exists()) {
            let copied = match leadership.other_leader() {
                _ if !is_standby => Box::pin(self.copy_file()).await,
                None => Ok(()),
                Some(address) => {
                    (leader.address, leader.has_tls) = (address, member.scheme() == "https");
                    tokio::select! {
                        exchanged = Box::pin(self.exchange_with(&leader)) => exchanged,
                        () = leadership.replaced(&leader.address) => Ok(()),
                    }
                }
            };
            match copied {
                Ok(()) if !is_standby => return,
                Ok(()) => failures = 0,
                Err(error) => {
                    failures += 1;
                    if failures == FAILURES_UNLOGGED {
                        tracing::warn!(%error, "cannot copy the records of jobs; trying again");
                    }
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// A leader of 0.3 refuses the push, so the pull does not depend on it.
    async fn exchange_with(&self, leader: &Leader) -> Result<(), Error> {
        let pushed = Box::pin(self.store.push(leader)).await;
        Box::pin(self.store.pull(leader)).await.and(pushed)
    }

    async fn copy_file(&self) -> Result<(), Error> {
        let file = JobStore::new(&self.file, None, &self.framework)?;
        Box::pin(self.store.pull(&file)).await
    }
}

impl Leader {
    async fn ask(&self, method: Method, query: &[(&str, String)], body: Vec<u8>) -> Result<RecordBatch, String> {
        let answer = Box::pin(self.proxy.ask(&self.address, self.has_tls, (method, RECORDS_PATH), query, body)).await?;
        serde_json::from_slice(&answer).map_err(|error| error.to_string())
    }
}

impl Peer<JobRecord> for Leader {
    type Error = String;

    async fn receive(&self, from_store: &str, records: Vec<JobRecord>) -> Result<String, String> {
        let batch = RecordBatch { store: from_store.to_owned(), records, position: 0 };
        let body = serde_json::to_vec(&batch).map_err(|error| error.to_string())?;
        Ok(self.ask(Method::POST, &[], body).await?.store)
    }

    async fn read(&self, _: &str, positions_of: &str, after: u64) -> Result<Batch<JobRecord>, String> {
        let query = [("store", positions_of.to_owned()), ("after", after.to_string())];
        let RecordBatch { store, records, position } = self.ask(Method::GET, &query, Vec::new()).await?;
        Ok(Batch { store, entries: records, position })
    }
}
