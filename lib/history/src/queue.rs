//! Entries in memory, on their way to the local file.

use std::{
    collections::VecDeque,
    mem,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use tokio::sync::{Notify, oneshot, watch};

use crate::{
    Error,
    shared::lock,
    sql::record::{Record, now_ms, without_nul},
};

const WAITING_MAX: usize = 100_000;
/// Limits the texts of the process's own entries, and separately those of other databases.
const WAITING_BYTES_MAX: usize = 64 << 20;
const TRANSACTION_ENTRIES_MAX: usize = 10_000;

pub(crate) struct Queue<R> {
    id_prefix: u64,
    id_counter: AtomicU64,
    state: Mutex<State<R>>,
    progress: watch::Sender<Progress>,
    /// Wakes the writer because there is work.
    pub(crate) work: Notify,
    /// Ends the writer's pause after a failure, because a caller is waiting.
    pub(crate) urgent: Notify,
}

#[derive(Default)]
struct State<R> {
    /// Entries stay here until their transaction has committed.
    entries: VecDeque<R>,
    entries_bytes: usize,
    deliveries: Vec<Delivery<R>>,
    deliveries_bytes: usize,
    /// Number of entries ever accepted, including a loss report that still waits for room.
    accepted: u64,
    lost: u64,
    attempts: u64,
    closed: bool,
}

#[derive(Default)]
struct Progress {
    written: u64,
    last_failed_attempt: u64,
}

/// Entries of another database. The sender keeps them if the write fails, so the writer does not retry.
pub(crate) struct Delivery<R> {
    pub(crate) source: String,
    pub(crate) entries: Vec<R>,
    pub(crate) outcome: oneshot::Sender<Result<(), Error>>,
}

/// The content of one transaction.
pub(crate) struct Attempt<R> {
    pub(crate) number: u64,
    pub(crate) entries: Vec<R>,
    pub(crate) deliveries: Vec<Delivery<R>>,
}

impl<R> Queue<R> {
    pub(crate) fn close(&self) {
        lock(&self.state).closed = true;
        self.request_flush();
    }

    fn request_flush(&self) {
        self.work.notify_one();
        self.urgent.notify_one();
    }
}

impl<R: Record> Queue<R> {
    pub(crate) fn new() -> Self {
        Self {
            id_prefix: rand::random(),
            id_counter: AtomicU64::new(0),
            state: Mutex::default(),
            progress: watch::Sender::new(Progress::default()),
            work: Notify::new(),
            urgent: Notify::new(),
        }
    }

    fn complete(&self, mut entry: R) -> R {
        let (id, time_ms) = entry.stamp();
        if id.is_empty() {
            // The fixed width keeps entries of the same millisecond in order.
            *id = format!("{:016x}-{:010x}", self.id_prefix, self.id_counter.fetch_add(1, Ordering::Relaxed));
        }
        if *time_ms == 0 {
            *time_ms = now_ms();
        }
        entry.normalized()
    }

    pub(crate) fn record(&self, entry: R) {
        let entry = self.complete(entry);
        let mut state = lock(&self.state);
        if state.entries.len() < WAITING_MAX && state.entries_bytes < WAITING_BYTES_MAX {
            state.entries_bytes += entry.bytes();
            state.entries.push_back(entry);
            state.accepted += 1;
        } else {
            state.accepted += u64::from(state.lost == 0);
            state.lost += 1;
        }
        self.work.notify_one();
    }

    /// None: too much is waiting already.
    pub(crate) fn deliver(&self, source: &str, entries: Vec<R>) -> Option<oneshot::Receiver<Result<(), Error>>> {
        let entries: Vec<R> = entries.into_iter().map(|entry| self.complete(entry)).collect();
        // The source is stored with every entry, so a peer must not be able to make it long.
        let source = without_nul(source).chars().take(64).collect();
        let (outcome, receiver) = oneshot::channel();
        let bytes: usize = entries.iter().map(R::bytes).sum();
        let mut state = lock(&self.state);
        if state.deliveries_bytes >= WAITING_BYTES_MAX {
            return None;
        }
        state.deliveries_bytes += bytes;
        state.deliveries.push(Delivery { source, entries, outcome });
        self.request_flush();
        Some(receiver)
    }

    pub(crate) async fn flush(&self) {
        let (accepted, attempts) = {
            let state = lock(&self.state);
            (state.accepted, state.attempts)
        };
        let is_over = |progress: &Progress| progress.written >= accepted || progress.last_failed_attempt > attempts;
        if !is_over(&self.progress.borrow()) {
            self.request_flush();
            self.progress.subscribe().wait_for(is_over).await.ok();
        }
    }

    pub(crate) fn begin_attempt(&self) -> Attempt<R> {
        let mut state = lock(&self.state);
        state.attempts += 1;
        state.deliveries_bytes = 0;
        let entries = state.entries.iter().take(TRANSACTION_ENTRIES_MAX).cloned().collect();
        Attempt { number: state.attempts, entries, deliveries: mem::take(&mut state.deliveries) }
    }

    /// Removes the first `count` entries, and uses the new room to report lost entries.
    pub(crate) fn written(&self, count: usize) {
        let mut state = lock(&self.state);
        let loss = (state.lost > 0 && count > 0).then(|| {
            let lost = mem::take(&mut state.lost);
            let (entries, were) = if lost == 1 { (R::SINGULAR, "was") } else { (R::PLURAL, "were") };
            let message = format!("{lost} {entries} {were} lost because too many were waiting for the local file");
            tracing::warn!("{message}");
            self.complete(R::loss(state.entries.back(), message))
        });
        let freed: usize = state.entries.drain(..count).map(|entry| entry.bytes()).sum();
        state.entries_bytes = state.entries_bytes - freed + loss.as_ref().map_or(0, R::bytes);
        state.entries.extend(loss);
        if state.entries.is_empty() {
            state.entries.shrink_to(64);
        }
        drop(state);
        self.progress.send_modify(|progress| progress.written += count as u64);
    }

    pub(crate) fn failed(&self, attempt: u64) {
        self.progress.send_modify(|progress| progress.last_failed_attempt = attempt);
    }

    pub(crate) fn has_work(&self) -> bool {
        let state = lock(&self.state);
        !state.entries.is_empty() || !state.deliveries.is_empty()
    }

    pub(crate) fn is_closed(&self) -> bool {
        lock(&self.state).closed
    }

    pub(crate) fn waiting(&self) -> u64 {
        lock(&self.state).entries.len() as u64
    }

    pub(crate) fn lost(&self) -> u64 {
        lock(&self.state).lost
    }
}
