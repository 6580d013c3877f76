//! Writes to the object store, one batch at a time. Writes that arrive meanwhile form the next batch.

use coordination::{
    ObjectChange, Objects,
    objects::{CommitError, Expected, Operation, stored_bytes},
};
use durable_core::StoreUsage;
use proffer_framework::Handle;
use proto_types::{ClusterId, Epoch};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinHandle,
};

/// Numbers what was pushed, from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

/// How much a framework may store, and whose its objects are.
#[derive(Debug, Clone, Copy)]
pub struct StoreBudget {
    pub bytes: u64,
    /// The owner of the object with this key. Empty: it has none.
    pub owner_of: fn(&str) -> &str,
}

impl StoreBudget {
    /// For a framework whose core keeps its own budget.
    pub const UNLIMITED: Self = Self { bytes: u64::MAX, owner_of: |_| "" };

    fn usage_of(self, objects: &Objects) -> StoreUsage {
        let mut usage = StoreUsage::new(self.bytes);
        let now = crate::now().wall;
        for (key, object) in objects.list("") {
            usage.change((self.owner_of)(key), 0, stored_bytes(key, &object.value), now);
        }
        usage
    }

    fn count(self, batch: &[Operation], objects: &Objects, usage: &mut StoreUsage) {
        let now = crate::now().wall;
        for operation in batch {
            let (key, after) = match operation {
                Operation::Put { key, value, .. } => (key, stored_bytes(key, value)),
                Operation::Delete { key, .. } => (key, 0),
            };
            let before = objects.get(key).map_or(0, |object| stored_bytes(key, &object.value));
            usage.change((self.owner_of)(key), before, after, now);
        }
    }
}

/// What became of a batch.
#[derive(Debug)]
pub(crate) enum Written {
    /// Everything up to here is stored.
    Stored {
        /// The last that is.
        ticket: Ticket,
        took: Duration,
    },
    /// The term is over.
    Failed(CommitError),
}

/// Everything that is stored, as of one commit.
#[derive(Debug)]
pub(crate) struct Export {
    pub(crate) store: ClusterId,
    pub(crate) epoch: Epoch,
    pub(crate) objects: Vec<ObjectChange>,
}

/// Asks the writer for an export, which it makes between two batches, and for the size of the store.
#[derive(Debug, Clone)]
pub(crate) struct Exporter(mpsc::Sender<oneshot::Sender<Export>>, watch::Receiver<StoreUsage>);

impl Exporter {
    pub(crate) fn usage(&self) -> StoreUsage {
        self.1.borrow().clone()
    }

    /// None: the term has ended.
    pub(crate) async fn export(self) -> Option<Export> {
        let (answer, export) = oneshot::channel();
        self.0.send(answer).await.ok()?;
        export.await.ok()
    }
}

/// The driver's end of the writer.
#[derive(Debug)]
pub(crate) struct Storage {
    batches: mpsc::Sender<(Vec<Operation>, Ticket)>,
    results: mpsc::Receiver<Written>,
    /// What waits, the last value of each key; none: it goes.
    pending: BTreeMap<String, Option<Vec<u8>>>,
    last: Ticket,
    /// Up to here the writer has got everything.
    sent: Ticket,
    /// Somebody waits for the writes up to here.
    due: Ticket,
    busy: bool,
    writer: JoinHandle<()>,
    pub(crate) exporter: Exporter,
}

impl Storage {
    /// Writes into these. It wakes the driver when a batch is done.
    pub(crate) fn new(objects: Objects, budget: StoreBudget, waker: Handle) -> Self {
        let (batches, queue) = mpsc::channel(1);
        let (answers, results) = mpsc::channel(1);
        let (requests, exports) = mpsc::channel(1);
        let (usage, counted) = watch::channel(budget.usage_of(&objects));
        let writer = tokio::spawn(write(objects, (budget, usage), queue, exports, answers, waker));
        let exporter = Exporter(requests, counted);
        let [last, sent, due] = [Ticket(0); 3];
        Self { batches, results, pending: BTreeMap::new(), last, sent, due, busy: false, writer, exporter }
    }

    /// Takes writes in for the next batch, all of which happen or none.
    pub(crate) fn push(&mut self, writes: impl IntoIterator<Item = (String, Option<Vec<u8>>)>) -> Ticket {
        self.last = Ticket(self.last.0 + 1);
        self.pending.extend(writes);
        self.last
    }

    /// Makes all writes so far due.
    pub(crate) const fn make_due(&mut self) {
        self.due = self.last;
    }

    /// Whether writes wait, and none of them is due.
    pub(crate) fn has_deferred(&self) -> bool {
        !self.pending.is_empty() && self.due <= self.sent
    }

    /// Starts writing all that waits, if some of it is due and no batch is in flight.
    pub(crate) fn flush(&mut self) {
        if self.busy || self.pending.is_empty() || self.has_deferred() {
            return;
        }
        let operation = |(key, value): (String, Option<Vec<u8>>)| match value {
            Some(value) => Operation::Put { key, expected: Expected::Any, value: value.into() },
            None => Operation::Delete { key, expected: Expected::Any },
        };
        let batch = std::mem::take(&mut self.pending).into_iter().map(operation).collect();
        // The queue holds one batch and none is in flight, so there is room; a writer that is gone says so by its result.
        self.busy = self.batches.try_send((batch, self.last)).is_ok();
        self.sent = self.last;
    }

    /// What became of the batch in flight, if that is known.
    pub(crate) fn written(&mut self) -> Option<Written> {
        let written = self.results.try_recv().ok()?;
        self.busy = false;
        Some(written)
    }

    /// Whether nothing waits and nothing is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        !self.busy && self.pending.is_empty()
    }

    /// The last that was pushed.
    pub(crate) const fn last(&self) -> Ticket {
        self.last
    }

    /// Ends the term's writing: when this returns, the store is closed and another term may begin.
    pub(crate) async fn close(self) {
        let Self { batches, results, writer, .. } = self;
        drop((batches, results));
        if let Err(error) = writer.await {
            tracing::error!(%error, "the store's writer failed");
        }
    }
}

async fn write(
    mut objects: Objects,
    (budget, usage): (StoreBudget, watch::Sender<StoreUsage>),
    mut batches: mpsc::Receiver<(Vec<Operation>, Ticket)>,
    mut exports: mpsc::Receiver<oneshot::Sender<Export>>,
    answers: mpsc::Sender<Written>,
    waker: Handle,
) {
    loop {
        let next = tokio::select! {
            next = batches.recv() => next,
            Some(answer) = exports.recv() => {
                let store = objects.cluster().clone();
                let epoch = objects.epoch();
                // The caller may have hung up.
                let _ = answer.send(Export { store, epoch, objects: objects.snapshot() });
                continue;
            }
        };
        let Some((batch, ticket)) = next else { break };
        usage.send_modify(|usage| budget.count(&batch, &objects, usage));
        let begin = Instant::now();
        let answer = match objects.commit(batch).await {
            Ok(_) => Written::Stored { ticket, took: begin.elapsed() },
            Err(error) => Written::Failed(error),
        };
        if answers.send(answer).await.is_err() {
            break;
        }
        waker.wake();
    }
    objects.close().await;
}
