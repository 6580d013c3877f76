//! The cluster's history. The leader records what its core reports, takes the events of other servers, and shows each
//! caller their part. Standbys copy it in `membership`.

mod intake;
mod machines;
mod recorder;
mod request;
mod tasks;
mod viewer;

pub(crate) use recorder::restored;

use crate::{driver::handle::Handle, security::Security};
use access::{Forbidden, Permission};
use history::{Event, EventFilter, EventLog};
use membership::wire;
use proffer_proto::v1;
use proffer_server::{gate::Caller, shutdown::CancellationToken};
use prost::Message;
use proto_types::{TaskKey, subject::Subject};
use std::sync::Arc;
use tokio::sync::watch;
use tonic::Status;
use viewer::Viewer;

/// The ids of the events that masters derive begin with this. No other server may use such an id.
const OWN_IDS: &str = "master:";

/// A page ends with the event that reaches this size.
const PAGE_BYTES_MAX: usize = 800 * 1024;

/// The history, over all terms of this master.
#[derive(Debug)]
pub(crate) struct Events {
    log: EventLog,
    handle: Arc<Handle>,
}

impl Events {
    /// Records the changes of every term until `stop`.
    pub(crate) fn start(handle: &Arc<Handle>, security: &Arc<Security>, stop: &CancellationToken) -> Arc<Self> {
        let member = &security.member;
        tokio::spawn(stop.clone().run_until_cancelled_owned(recorder::run(Arc::clone(handle), member.clone())));
        Arc::new(Self { log: member.events().clone(), handle: Arc::clone(handle) })
    }

    /// One page of the events that the caller may see, the newest first.
    pub(crate) async fn list(
        &self,
        caller: &Caller,
        request: v1::ListEventsRequest,
    ) -> Result<v1::ListEventsResponse, Status> {
        self.handle.inputs().await?;
        let viewer = Viewer(caller);
        let filter = EventFilter { audience: viewer.audience(), ..request::filter(request)? };
        let mut found = self.log.query(&filter).await.map_err(|error| failed(&error))?;
        let is_full = found.len() >= filter.limit as usize;
        // An event is found twice if two of its subjects have the same id.
        found.dedup_by(|one, other| one.id == other.id);
        let mut page = v1::ListEventsResponse::default();
        let mut bytes = 0;
        for event in found {
            if bytes >= PAGE_BYTES_MAX {
                return Ok(page);
            }
            page.next_page_token = request::page_token(&event);
            if let Some(event) = viewer.show(event).map(wire::event) {
                bytes += event.encoded_len();
                page.events.push(event);
            }
        }
        if !is_full {
            page.next_page_token.clear();
        }
        Ok(page)
    }

    /// Changes whenever events were added.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.log.changes()
    }

    /// Says how many events are waiting and why, while a database fails.
    pub(crate) fn error(&self) -> Option<String> {
        self.log.outage()
    }

    /// The latest end of a task with its output, whoever asks. None: the history has none, or cannot be read.
    pub(crate) async fn task_end(&self, key: &TaskKey) -> Option<v1::HistoryEvent> {
        let subject = Some(wire::read_subject(Subject::task(key).into()));
        let filter =
            EventFilter { subject, kinds: vec![Event::TASK_ENDED.to_owned()], limit: 1, ..EventFilter::default() };
        self.log.query(&filter).await.ok()?.pop().map(wire::event)
    }

    /// For a caller who owns no listed task with this key: checks that it ended earlier, and was theirs.
    ///
    /// # Errors
    /// The smallest permission with which they could read its files.
    pub(crate) async fn may_read_files(&self, caller: &Caller, key: &TaskKey) -> Result<(), Forbidden> {
        // A listed task may be somebody else's that has the same id.
        let snapshot = self.handle.model().map_err(|_| caller.lacks(&Permission::Operate))?.snapshot();
        if snapshot.tasks.contains_key(key) {
            return Err(caller.lacks(&crate::security::authorise::to_control(&snapshot, key)));
        }
        match self.task_end(key).await.map(wire::read_event) {
            Some(end) if Viewer(caller).owns(&end) => Ok(()),
            end => Err(caller.lacks(&end.as_ref().map_or(Permission::Operate, viewer::to_own))),
        }
    }

    /// Waits until the events recorded so far can be listed.
    pub(crate) async fn flush(&self) {
        self.log.flush().await;
    }

    /// Stores those of a server's events that it may report, and returns the id of this master's database.
    ///
    /// # Errors
    /// This master does not lead, or cannot write. The server keeps its events then.
    pub(crate) async fn receive(&self, caller: &Caller, request: v1::ReportEventsRequest) -> Result<String, Status> {
        self.handle.inputs().await?;
        let snapshot = self.handle.model()?.snapshot();
        let now_ms = proffer_client::datetime::now();
        let admit = |event| intake::admit(caller, &snapshot, now_ms, wire::read_event(event));
        let events = request.events.into_iter().filter_map(admit).collect();
        self.log.receive(&request.store, events).await.map_err(|error| failed(&error))
    }

    /// The next events for a standby.
    pub(crate) async fn read(
        &self,
        request: v1::ReplicateEventsRequest,
    ) -> Result<v1::ReplicateEventsResponse, Status> {
        self.handle.inputs().await?;
        let v1::ReplicateEventsRequest { store, positions_of, after } = request;
        let batch = self.log.read(&store, &positions_of, after).await.map_err(|error| failed(&error))?;
        let events = batch.entries.into_iter().map(wire::event).collect();
        Ok(v1::ReplicateEventsResponse { store: batch.store, events, position: batch.position })
    }
}

/// With this code, callers do not look for another leader.
fn failed(error: &history::Error) -> Status {
    Status::failed_precondition(proffer_client::exit::chain(error))
}
