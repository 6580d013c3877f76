//! Copies records from the leader's SQLite file to a standby's, and from an earlier file to PostgreSQL.

use super::{Accounting, PAUSE};
use crate::term::Term;
use framework_durable::{Leadership, proxy::Proxy};
use history::{Error, JobBatch, JobStore};
use membership::Member;
use std::sync::Arc;

/// Where the leader answers with [`JobStore::read`].
pub(crate) const RECORDS_PATH: &str = "/v1/accounting/records";

/// A failure is logged after this many in a row. Fewer are normal when the leader changes.
const FAILURES_UNLOGGED: u64 = 30;

impl Accounting {
    /// Copies until nothing more can come.
    pub(crate) async fn copy(self: Arc<Self>, leadership: Arc<Leadership<Term>>, member: Member) {
        let (proxy, mut peer, mut failures) = (Proxy::new(member.credential()), String::new(), 0);
        let is_standby = self.store.is_local() && leadership.is_elected();
        while is_standby || (!self.store.is_local() && self.file.exists()) {
            let copied = match leadership.other_leader() {
                _ if !is_standby => Box::pin(self.copy_file()).await,
                None => Ok(()),
                Some(leader) => {
                    let read = |store, after| read(&proxy, &leader, member.scheme() == "https", store, after);
                    tokio::select! {
                        pulled = Box::pin(self.store.pull(&mut peer, read)) => pulled,
                        () = leadership.replaced(&leader) => Ok(()),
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

    async fn copy_file(&self) -> Result<(), Error> {
        let file = &JobStore::new(&self.file, None, &self.framework)?;
        self.store.pull(&mut String::new(), |store, after| async move { file.read(&store, after).await }).await
    }
}

async fn read(proxy: &Proxy, leader: &str, has_tls: bool, store: String, after: u64) -> Result<JobBatch, Error> {
    let query = [("store", store), ("after", after.to_string())];
    let answer = Box::pin(proxy.get(leader, has_tls, RECORDS_PATH, &query)).await.map_err(Error::Peer)?;
    serde_json::from_slice(&answer).map_err(|error| Error::Peer(error.to_string()))
}
