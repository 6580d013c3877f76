//! Hands a role's audit log to the leading master. Standby masters also fetch the leader's, so that it survives the leader.

use crate::{Member, wire};
use access::Kind;
use history::{Batch, Entry, Peer};
use proffer_proto::v1::{ReplicateRequest, ReportRequest};
use proffer_server::gate::Event;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::Status;

/// Between two exchanges of a standby master: so much of the log is only on the leader's disk.
const REPLICATION_INTERVAL: Duration = Duration::from_millis(500);

/// Between two exchanges of others who have nothing new. A new leader may lack their earlier entries.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// After an exchange that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The entry for what a gate has seen.
pub(crate) fn entry(server: &str, event: Event) -> Entry {
    let Event { principal, address, action, object, outcome, message } = event;
    let server = server.to_owned();
    let result = outcome.name().to_owned();
    Entry { server, principal, address, action, object, result, message, ..Entry::default() }
}

impl Member {
    pub(crate) async fn exchange_audit_log(&self) {
        let audit_log = &self.0.audit_log;
        let is_master = self.0.kind == Kind::Master;
        let mut changes = audit_log.changes();
        while self.0.leader.is_named() {
            changes.mark_unchanged();
            let mut exchanged = audit_log.push(self).await.map(drop);
            if is_master && exchanged.is_ok() {
                exchanged = audit_log.pull(self).await;
            }
            match exchanged {
                Ok(()) => {
                    drop(timeout(if is_master { REPLICATION_INTERVAL } else { IDLE_INTERVAL }, changes.changed()).await)
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot exchange the audit log with the leader");
                    sleep(RETRY_PAUSE).await;
                }
            }
        }
    }
}

impl Peer for Member {
    type Error = Status;

    async fn receive(&self, from_store: &str, entries: Vec<Entry>) -> Result<String, Status> {
        let request =
            ReportRequest { store: from_store.to_owned(), entries: entries.into_iter().map(wire::entry).collect() };
        let answer = self.0.leader.call(|mut client| {
            let request = request.clone();
            async move { client.report(request).await }
        });
        Ok(answer.await?.store)
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch, Status> {
        let request = ReplicateRequest { store: for_store.to_owned(), positions_of: positions_of.to_owned(), after };
        let answer = self.0.leader.call(|mut client| {
            let request = request.clone();
            async move { client.replicate(request).await }
        });
        let answer = answer.await?;
        let entries = answer.entries.into_iter().map(wire::read_entry).collect();
        Ok(Batch { store: answer.store, entries, position: answer.position })
    }
}
