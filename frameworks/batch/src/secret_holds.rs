//! Says which versions of secrets and configuration files jobs and schedules need, so that the cluster keeps them.

use crate::{secrets::SecretStore, term::Term};
use batch_api::spec::Source;
use batch_core::Job;
use proffer_proto::v1;
use serde_json::json;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

/// Poll interval for jobs that have ended.
const POLL: Duration = Duration::from_millis(500);

/// The list is repeated this often, because its receivers may have been away or restored from a backup.
const REPEAT: Duration = Duration::from_secs(30);

pub(crate) struct SecretHolds {
    framework: String,
    /// The latest list, with the newest job that needed each source. The lock keeps the requests in order.
    sent: Mutex<BTreeMap<Source, batch_api::JobId>>,
    /// Whether marathon-lite may have an earlier list.
    is_at_marathon: AtomicBool,
}

impl SecretHolds {
    pub(crate) fn new(framework: String) -> Self {
        Self { framework, sent: Mutex::default(), is_at_marathon: AtomicBool::new(true) }
    }

    /// Holds the sources of a new job, before its submitter gets the answer.
    pub(crate) async fn add(&self, term: &Term, job: &Job) {
        for source in job.spec.sources() {
            let is_held = self.sent.lock().await.contains_key(source);
            if !is_held {
                return self.send(term).await;
            }
        }
    }

    async fn has_ended_job(&self, term: &Term) -> bool {
        let sent = self.sent.lock().await;
        let view = term.view();
        sent.values().any(|id| view.jobs.get(id).is_none_or(|job| job.is_over()))
    }

    async fn send(&self, term: &Term) {
        let mut sent = self.sent.lock().await;
        *sent =
            term.view().unended().flat_map(|job| job.spec.sources().map(move |one| (one.clone(), job.id))).collect();
        if let Err(why) = Box::pin(self.tell(&term.secrets, &sent)).await
            && !sent.is_empty()
        {
            tracing::warn!(%why, "cannot tell the cluster which secrets jobs need");
        }
    }

    async fn tell(&self, store: &SecretStore, holds: &BTreeMap<Source, batch_api::JobId>) -> Result<(), String> {
        let listed = holds.iter().map(|(source, job)| (source.to_string(), job.0)).collect();
        let request = v1::HoldSecretsRequest { framework: self.framework.clone(), holds: listed };
        let at_master = store.hold_at_master(&request).await;
        let is_needed = at_master.clone().unwrap_or(true);
        // marathon-lite also has to learn that its last hold is over.
        if is_needed || self.is_at_marathon.load(Ordering::Relaxed) {
            if store.has_marathon().await {
                store.hold_at_marathon(&json!({"framework": self.framework, "holds": holds})).await?;
            }
            self.is_at_marathon.store(is_needed, Ordering::Relaxed);
        }
        at_master.map(drop)
    }
}

/// Keeps the list up to date until the term ends.
pub(crate) async fn keep_sending(term: Arc<Term>) {
    loop {
        term.secrets.holds.send(&term).await;
        let due = Instant::now() + REPEAT;
        while Instant::now() < due && !term.secrets.holds.has_ended_job(&term).await {
            sleep(POLL).await;
        }
        sleep(POLL).await;
    }
}
