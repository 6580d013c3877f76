//! Entries in memory, on their way to the local file.

use std::collections::VecDeque;
use std::mem;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Notify, oneshot, watch};

use crate::entry::{now_ms, without_nul};
use crate::shared::lock;
use crate::{Entry, Error};

const WAITING_MAX: usize = 100_000;
const TRANSACTION_ENTRIES_MAX: usize = 10_000;

pub(crate) struct Queue {
    id_prefix: u64,
    id_counter: AtomicU64,
    state: Mutex<State>,
    progress: watch::Sender<Progress>,
    /// Wakes the writer because there is work.
    pub(crate) work: Notify,
    /// Ends the writer's pause after a failure, because a caller is waiting.
    pub(crate) urgent: Notify,
}

#[derive(Default)]
struct State {
    /// Entries stay here until their transaction has committed.
    entries: VecDeque<Entry>,
    deliveries: Vec<Delivery>,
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
pub(crate) struct Delivery {
    pub(crate) source: String,
    pub(crate) entries: Vec<Entry>,
    pub(crate) outcome: oneshot::Sender<Result<(), Error>>,
}

/// The content of one transaction.
pub(crate) struct Attempt {
    pub(crate) number: u64,
    pub(crate) entries: Vec<Entry>,
    pub(crate) deliveries: Vec<Delivery>,
}

impl Queue {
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

    fn complete(&self, mut entry: Entry) -> Entry {
        if entry.id.is_empty() {
            // The fixed width keeps entries of the same millisecond in order.
            entry.id = format!("{:016x}-{:010x}", self.id_prefix, self.id_counter.fetch_add(1, Ordering::Relaxed));
        }
        if entry.time_ms == 0 {
            entry.time_ms = now_ms();
        }
        entry.normalized()
    }

    pub(crate) fn record(&self, entry: Entry) {
        let entry = self.complete(entry);
        let mut state = lock(&self.state);
        if state.entries.len() < WAITING_MAX {
            state.entries.push_back(entry);
            state.accepted += 1;
        } else {
            state.accepted += u64::from(state.lost == 0);
            state.lost += 1;
        }
        self.work.notify_one();
    }

    pub(crate) fn deliver(&self, source: &str, entries: Vec<Entry>) -> oneshot::Receiver<Result<(), Error>> {
        let entries = entries.into_iter().map(|entry| self.complete(entry)).collect();
        // The source is stored with every entry, so a peer must not be able to make it long.
        let source = without_nul(source).chars().take(64).collect();
        let (outcome, receiver) = oneshot::channel();
        lock(&self.state).deliveries.push(Delivery { source, entries, outcome });
        self.hurry();
        receiver
    }

    pub(crate) async fn flush(&self) {
        let (accepted, attempts) = {
            let state = lock(&self.state);
            (state.accepted, state.attempts)
        };
        let is_over = |progress: &Progress| progress.written >= accepted || progress.last_failed_attempt > attempts;
        if !is_over(&self.progress.borrow()) {
            self.hurry();
            self.progress.subscribe().wait_for(is_over).await.ok();
        }
    }

    pub(crate) fn close(&self) {
        lock(&self.state).closed = true;
        self.hurry();
    }

    fn hurry(&self) {
        self.work.notify_one();
        self.urgent.notify_one();
    }

    pub(crate) fn begin_attempt(&self) -> Attempt {
        let mut state = lock(&self.state);
        state.attempts += 1;
        let entries = state.entries.iter().take(TRANSACTION_ENTRIES_MAX).cloned().collect();
        Attempt { number: state.attempts, entries, deliveries: mem::take(&mut state.deliveries) }
    }

    /// Removes the first `count` entries, and uses the new room to report lost entries.
    pub(crate) fn written(&self, count: usize) {
        let mut state = lock(&self.state);
        let server = state.entries.back().map(|entry| entry.server.clone()).unwrap_or_default();
        state.entries.drain(..count);
        if state.lost > 0 && count > 0 {
            let lost = mem::take(&mut state.lost);
            let message = format!("{lost} audit entries were lost because too many were waiting for the local file");
            tracing::warn!("{message}");
            state.entries.push_back(self.complete(Entry::loss(server, message)));
        }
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
