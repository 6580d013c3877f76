//! Copies entries between two databases.
//!
//! A cursor advances only after the entries are stored, so a failure repeats entries but never skips any.

use std::{convert::Infallible, sync::Mutex, time::Duration};

use crate::{
    Entry, Error,
    shared::{Shared, lock},
    sql::record::Record,
    sqlite::Cursor,
};

pub(crate) const BATCH_ENTRIES_MAX: usize = 1000;
/// A batch ends with the entry that reaches this size.
pub(crate) const BATCH_BYTES_MAX: usize = 512 * 1024;
/// One push or pull gives up after this many different answers about the peer's store.
const STORE_CHANGES_MAX: usize = 8;
/// This position asks any store for its last [`NEWEST_ENTRIES`] entries.
pub(crate) const NEWEST: u64 = u64::MAX;
pub(crate) const NEWEST_ENTRIES: u64 = 10_000;

/// Consecutive entries of one database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch<R = Entry> {
    /// The random id that the database got at its creation.
    pub store: String,
    /// The entries, in the order in which the database stored them.
    pub entries: Vec<R>,
    /// The next read continues behind this position.
    pub position: u64,
}

/// The local database of an exchange.
pub(crate) trait Replica<R>: Sync {
    /// The size of an entry in a batch.
    fn bytes(entry: &R) -> usize;

    /// The position of the last entry.
    fn head(&self) -> impl Future<Output = Result<u64, Error>> + Send;

    /// The next batch behind the position `after`. It may leave out the entries that came from `for_store`.
    fn batch(&self, for_store: &str, after: u64) -> impl Future<Output = Result<Batch<R>, Error>> + Send;

    /// The remembered position, or 0.
    fn cursor(&self, cursor: Cursor<'_>) -> impl Future<Output = Result<u64, Error>> + Send;

    fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> impl Future<Output = Result<(), Error>> + Send;

    /// A batch that is not full is the last one.
    fn is_full(&self, entries: &[R]) -> bool {
        entries.len() >= BATCH_ENTRIES_MAX || entries.iter().map(Self::bytes).sum::<usize>() >= BATCH_BYTES_MAX
    }
}

/// The [`Log`](crate::Log) or [`JobStore`](crate::JobStore) of another process. A different process may answer each call.
///
/// Implementations set their own timeouts.
pub trait Peer<R = Entry>: Sync {
    type Error: std::fmt::Display + Send;

    /// Calls [`Log::receive`](crate::Log::receive) on the other side.
    fn receive(&self, from_store: &str, entries: Vec<R>) -> impl Future<Output = Result<String, Self::Error>> + Send;

    /// Calls [`Log::read`](crate::Log::read) on the other side, and returns the whole batch.
    fn read(
        &self,
        for_store: &str,
        positions_of: &str,
        after: u64,
    ) -> impl Future<Output = Result<Batch<R>, Self::Error>> + Send;
}

/// Sends the entries that the receiving store lacks. Returns the local position up to which it has them all.
pub(crate) async fn push<R, E: ToString, Sent>(
    file: &impl Replica<R>,
    send: impl Fn(Vec<R>) -> Sent,
) -> Result<u64, Error>
where
    Sent: Future<Output = Result<String, E>>,
{
    // A fixed goal ends the push even if new entries keep coming.
    let goal = file.head().await?;
    let mut store = send(Vec::new()).await.map_err(Error::peer)?;
    'stores: for _ in 0..STORE_CHANGES_MAX {
        let mut position = file.cursor(Cursor::Pushed(&store)).await?;
        let mut saved = Ok(());
        while position < goal {
            let batch = file.batch(&store, position).await?;
            if !batch.entries.is_empty() {
                let receiver = send(batch.entries).await.map_err(Error::peer)?;
                if receiver != store {
                    store = receiver;
                    continue 'stores;
                }
            }
            position = batch.position;
            // A full disk cannot save the cursor, but it must not keep the remaining entries from leaving.
            saved = file.set_cursor(Cursor::Pushed(&store), position).await;
        }
        return saved.map(|()| position);
    }
    Err(unstable_peer())
}

/// Fetches the entries that the local store `own` lacks, and passes them to `receive` with the id of their store.
pub(crate) async fn pull<R, Stored>(
    (file, own): (&impl Replica<R>, &str),
    last_pulled: &Mutex<String>,
    peer: &impl Peer<R>,
    receive: impl Fn(String, Vec<R>) -> Stored,
) -> Result<(), Error>
where
    Stored: Future<Output = Result<String, Error>>,
{
    let mut store = lock(last_pulled).clone();
    let mut changes = 0;
    while changes < STORE_CHANGES_MAX {
        let after = file.cursor(Cursor::Pulled(&store)).await?;
        let batch = peer.read(own, &store, after).await.map_err(Error::peer)?;
        let is_last = !file.is_full(&batch.entries);
        let Batch { store: sender, entries, mut position } = batch;
        receive(sender.clone(), entries).await?;
        if sender != store {
            // Another store answered from its start. An earlier pull from it may have come further.
            store = sender;
            changes += 1;
            lock(last_pulled).clone_from(&store);
            if !is_last || position == 0 {
                position = position.max(file.cursor(Cursor::Pulled(&store)).await?);
            }
        }
        file.set_cursor(Cursor::Pulled(&store), position).await?;
        if is_last {
            return Ok(());
        }
    }
    Err(unstable_peer())
}

/// Fetches the peer's newest entries and all later ones. It skips older entries, so it must not move a cursor.
pub(crate) async fn follow<R: Record>(
    shared: &Shared<R>,
    peer: &impl Peer<R>,
    pause: Duration,
) -> Result<Infallible, Error> {
    let file = shared.local.open().await?;
    let mut store = String::new();
    let mut after = NEWEST;
    loop {
        let batch = peer.read(&file.store, &store, after).await.map_err(Error::peer)?;
        let is_last = !file.is_full(&batch.entries);
        shared.receive(&batch.store, batch.entries).await?;
        after = match after {
            NEWEST => batch.position.max(file.cursor(Cursor::Pulled(&batch.store)).await?),
            // Another store answered from its start.
            _ if batch.store != store => NEWEST,
            _ => batch.position,
        };
        store = batch.store;
        if is_last {
            tokio::time::sleep(pause).await;
        }
    }
}

fn unstable_peer() -> Error {
    Error::Peer("the other server keeps changing its database".to_owned())
}
