//! Hands a role's events to the leading master. Standby masters also fetch the leader's, so that they survive the leader.

use crate::{Member, Options, wire};
use access::Kind;
use history::{Batch, Event, EventLog, Peer, Settings};
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, history_service_client::HistoryServiceClient},
};
use std::{
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tonic::{Code, Status};

pub const RESTORED: &str = "registry_restored";

/// Between two exchanges of a standby master: so much of the history is only on the leader's disk.
const REPLICATION_INTERVAL: Duration = Duration::from_millis(500);

/// If an exchange of a standby takes longer, the standby also fetches the newest events meanwhile.
const SLOW_EXCHANGE: Duration = Duration::from_secs(1);

/// How long an agent waits for its next link before it tries without one.
const LINK_TIMEOUT: Duration = Duration::from_secs(30);

/// How long other roles keep an event after the leader has stored it, in case the leader dies before a standby has it.
/// Every new leader gets these events again, so this has to be short.
const RESEND_TIME: Duration = Duration::from_secs(30);

/// After an exchange that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// After a refusal. A master of an earlier release refuses, and notes each attempt in its audit log.
const REFUSAL_PAUSE: Duration = Duration::from_secs(300);

/// The most that waits in the file of a role other than a master, in bytes.
const WAITING_BYTES_MAX: u64 = 64 << 20;

/// Starts a role's log of events. Only masters write to PostgreSQL, because they check what the others report.
pub(crate) fn start(kind: Kind, options: &Options, directory: &Path) -> Result<EventLog, history::Error> {
    let (postgres, size_max) = match kind {
        Kind::Master => (options.history.clone(), options.events_size()),
        _ => (None, options.events_size().min(WAITING_BYTES_MAX)),
    };
    let file = directory.join("history/events.sqlite");
    EventLog::start(Settings { file, postgres, keep: options.events_keep(), size_max })
}

impl Member {
    /// Adds an event to the cluster's history without waiting. It is stored here until the leading master has it.
    ///
    /// The master ignores events of services that may run no framework, and the kinds that it records itself.
    pub fn record_event(&self, event: v1::HistoryEvent) {
        self.0.events.record(wire::read_event(event));
    }

    #[must_use]
    pub fn events(&self) -> &EventLog {
        &self.0.events
    }

    /// Writes the audit entries and events that are still in memory. Call it before the process exits.
    pub async fn flush(&self) {
        tokio::join!(self.0.audit_log.flush(), self.0.events.flush());
    }

    pub(crate) async fn exchange_events(&self) {
        let leader = LeadingMaster { member: self, has_refused: AtomicBool::new(false) };
        match self.0.kind {
            _ if !self.0.leader.is_named() => {}
            Kind::Master => Box::pin(replicate(self.events(), &leader)).await,
            _ => Box::pin(hand_over(self.events(), &leader)).await,
        }
    }
}

async fn replicate(events: &EventLog, leader: &LeadingMaster<'_>) {
    loop {
        let exchange = async {
            events.push(leader).await?;
            events.pull(leader).await
        };
        // With a new leader, the exchange compares both files from the start. That can take minutes.
        let newest = async {
            sleep(SLOW_EXCHANGE).await;
            events.follow(leader, REPLICATION_INTERVAL).await
        };
        let outcome = tokio::select! {
            outcome = Box::pin(exchange) => outcome,
            error = Box::pin(newest) => Err(error),
        };
        match outcome {
            Ok(()) => sleep(REPLICATION_INTERVAL).await,
            Err(error) => leader.pause_after(&error).await,
        }
    }
}

async fn hand_over(events: &EventLog, leader: &LeadingMaster<'_>) {
    let mut changes = events.changes();
    // The position up to which events are removed next, and when.
    let mut removal: Option<(u64, Instant)> = None;
    let mut removed = 0;
    let mut links = leader.member.0.linked.subscribe();
    leader.wait_for_link(&mut links).await;
    loop {
        changes.mark_unchanged();
        links.mark_unchanged();
        let delivered = match events.push(leader).await {
            Ok(position) => position,
            Err(error) => {
                leader.pause_after(&error).await;
                leader.wait_for_link(&mut links).await;
                continue;
            }
        };
        if let Some((position, _)) = removal.take_if(|(_, due)| *due <= Instant::now())
            && events.forget(position).await.is_ok()
        {
            removed = position;
        }
        if delivered > removed {
            let (_, due) = *removal.get_or_insert((delivered, Instant::now() + RESEND_TIME));
            timeout(due.saturating_duration_since(Instant::now()), changes.changed()).await.ok();
        } else {
            changes.changed().await.ok();
        }
    }
}

struct LeadingMaster<'a> {
    member: &'a Member,
    /// Whether the last failure was a refusal that would be repeated.
    has_refused: AtomicBool,
}

impl LeadingMaster<'_> {
    fn note_failure(&self, status: &Status) {
        let has_refused = is_unknown_call(status) || status.code() == Code::PermissionDenied;
        self.has_refused.store(has_refused, Ordering::Relaxed);
    }

    /// Lets an agent that has joined register first. Otherwise thousands of agents would open a second connection to
    /// a new leader, and try again every second.
    async fn wait_for_link(&self, links: &mut watch::Receiver<Duration>) {
        let shares_link = self.member.0.kind == Kind::Agent && self.member.has_joined();
        if shares_link && timeout(LINK_TIMEOUT, links.changed()).await.is_ok() {
            let delay = *links.borrow();
            sleep(delay).await;
        }
    }

    async fn pause_after(&self, error: &history::Error) {
        tracing::debug!(%error, "cannot exchange events with the leader");
        sleep(if self.has_refused.swap(false, Ordering::Relaxed) { REFUSAL_PAUSE } else { RETRY_PAUSE }).await;
    }
}

impl Peer<Event> for LeadingMaster<'_> {
    type Error = Status;

    async fn receive(&self, from_store: &str, events: Vec<Event>) -> Result<String, Status> {
        let events = events.into_iter().map(wire::event).collect();
        let request = v1::ReportEventsRequest { store: from_store.to_owned(), events };
        let answer = self.member.ask(|channel| {
            let request = request.clone();
            async move { HistoryServiceClient::new(channel).report_events(request).await }
        });
        Ok(answer.await.inspect_err(|status| self.note_failure(status))?.store)
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch<Event>, Status> {
        let store = for_store.to_owned();
        let positions_of = positions_of.to_owned();
        let request = v1::ReplicateEventsRequest { store, positions_of, after };
        let answer = self.member.ask(|channel| {
            let request = request.clone();
            async move { HistoryServiceClient::new(channel).replicate_events(request).await }
        });
        let answer = answer.await.inspect_err(|status| self.note_failure(status))?;
        let entries = answer.events.into_iter().map(wire::read_event).collect();
        Ok(Batch { store: answer.store, entries, position: answer.position })
    }
}
