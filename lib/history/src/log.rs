//! The handle through which a process uses its audit log or its events.

use std::{fmt, sync::Arc, time::Duration};

use tokio::{sync::watch, task::JoinSet};

use crate::{
    Batch, Entry, Error, Event, EventFilter, Filter, Peer, Settings, exchange,
    postgres::spool,
    retention,
    shared::Shared,
    sql::{record::Record, search::Search},
    writer,
};

pub type AuditLog = Log<Entry>;

/// The events of one process. They need a file of their own, so they never take room from the audit log.
pub type EventLog = Log<Event>;

/// The entries of one sort that a process stores. Clones are cheap and share them.
#[derive(Clone)]
pub struct Log<R> {
    shared: Arc<Shared<R>>,
    _tasks: Arc<Tasks<R>>,
}

/// Ends the background tasks when the last handle is dropped.
struct Tasks<R> {
    shared: Arc<Shared<R>>,
    _aborted_on_drop: JoinSet<()>,
}

impl<R> Drop for Tasks<R> {
    fn drop(&mut self) {
        // The writer is not aborted, so that it can write the last entries.
        self.shared.queue.close();
    }
}

impl AuditLog {
    /// Flushes, then returns matching entries ordered by time and id.
    ///
    /// With PostgreSQL, it sends pending entries and reads there. If PostgreSQL fails, it reads the local file.
    ///
    /// # Errors
    /// The local file is needed and cannot be read, or a database has a newer schema.
    pub async fn query(&self, filter: &Filter) -> Result<Vec<Entry>, Error> {
        self.flush().await;
        self.search(filter).await
    }
}

impl EventLog {
    /// Returns matching events, the newest first. It reads like [`AuditLog::query`], but does not flush.
    ///
    /// # Errors
    /// The local file is needed and cannot be read, or a database has a newer schema.
    pub async fn query(&self, filter: &EventFilter) -> Result<Vec<Event>, Error> {
        self.search(filter).await
    }
}

#[expect(private_bounds, reason = "only this crate defines sorts of records")]
impl<R: Record> Log<R> {
    /// Starts the background tasks on the current tokio runtime. They end when the last clone is dropped.
    ///
    /// An existing file is opened at once. A missing file is created on first use with mode 0600, and missing
    /// directories with mode 0700. Call [`flush`](Self::flush) before the process exits.
    pub fn start(settings: Settings) -> Result<Self, Error> {
        sqlx::any::install_default_drivers();
        let shared = Arc::new(Shared::new(settings)?);
        tokio::spawn(writer::run(shared.clone()));
        let mut tasks = JoinSet::new();
        tasks.spawn(retention::run(shared.clone()));
        tasks.spawn(spool::run(shared.clone()));
        Ok(Self { shared: shared.clone(), _tasks: Arc::new(Tasks { shared, _aborted_on_drop: tasks }) })
    }

    /// Queues an entry for the local file without waiting. Sets its id and time if they are missing.
    ///
    /// Up to 100,000 entries or 64 MiB wait in memory. Further entries are dropped, and one entry reports their number.
    pub fn record(&self, entry: R) {
        self.shared.queue.record(entry);
    }

    /// Waits until all entries recorded so far are in the local file, or one attempt to write them has failed.
    pub async fn flush(&self) {
        self.shared.queue.flush().await;
    }

    async fn search(&self, filter: &impl Search<R>) -> Result<Vec<R>, Error> {
        // While PostgreSQL is known to fail, every search would wait for its timeout.
        if let Some(postgres) = self.shared.postgres.as_ref().filter(|_| !self.shared.postgres_outage.is_active()) {
            match spool::query(&self.shared, postgres, filter).await {
                Err(error @ Error::Database { .. }) => tracing::debug!(%error, "searching the local file"),
                answer => return answer,
            }
        }
        self.shared.local.open().await?.query(filter).await
    }

    /// Stores entries of the database `from_store` durably and returns this store's id. `entries` may be empty.
    ///
    /// Ignores entries that are already stored or older than [`Settings::keep`].
    ///
    /// # Errors
    /// The local file cannot be opened or written. None of the entries is stored then.
    pub async fn receive(&self, from_store: &str, entries: Vec<R>) -> Result<String, Error> {
        self.shared.receive(from_store, entries).await
    }

    /// Returns the next entries in local insertion order, without those received from `for_store`.
    ///
    /// A batch holds at most 1,000 entries and about 512 KiB. It starts behind the position `after` if `positions_of`
    /// is this store's id, and otherwise at the first entry. With `u64::MAX`, it starts 10,000 entries before the end.
    pub async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch<R>, Error> {
        let file = self.shared.local.open().await?;
        let after = match after {
            exchange::NEWEST => file.before_last(exchange::NEWEST_ENTRIES).await?,
            _ if positions_of == file.store => after,
            _ => 0,
        };
        file.read(for_store, after).await
    }

    /// Flushes, then sends every entry that the peer's store has not got yet.
    ///
    /// The first call to the peer has no entries and asks for its store id. Does nothing if there is no local file.
    /// Returns the local position up to which the peer has all entries.
    ///
    /// # Errors
    /// The peer or the local file failed. The next push continues where this one stopped.
    pub async fn push(&self, peer: &impl Peer<R>) -> Result<u64, Error> {
        self.flush().await;
        if !self.shared.local.exists() && self.shared.queue.waiting() == 0 {
            return Ok(0);
        }
        let file = self.shared.local.open().await?;
        exchange::push(file, |entries| peer.receive(&file.store, entries)).await
    }

    /// Removes the local entries up to a position that [`push`](Self::push) has returned. No later peer gets them.
    pub async fn forget(&self, position: u64) -> Result<(), Error> {
        let file = self.shared.local.open().await?;
        retention::in_steps(|| file.remove_up_to(position)).await.map(drop)
    }

    /// Fetches and stores every entry of the peer that this store has not got yet.
    ///
    /// # Errors
    /// The peer or the local file failed. The next pull continues where this one stopped.
    pub async fn pull(&self, peer: &impl Peer<R>) -> Result<(), Error> {
        let shared = &*self.shared;
        let file = self.shared.local.open().await?;
        let receive = |sender: String, entries| async move { shared.receive(&sender, entries).await };
        exchange::pull((file, &file.store), &shared.last_pulled, peer, receive).await
    }

    /// Fetches the peer's last 10,000 entries, and then its new ones after each `pause`. Returns the first failure.
    ///
    /// Run it beside a long [`pull`](Self::pull), which gets the newest entries last.
    pub async fn follow(&self, peer: &impl Peer<R>, pause: Duration) -> Error {
        let Err(error) = exchange::follow(&self.shared, peer, pause).await;
        error
    }

    /// Changes whenever entries were added to the local file. The value counts them since the start.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.shared.added.subscribe()
    }

    /// Says how many entries are waiting and why, while the local file or PostgreSQL fails.
    pub fn outage(&self) -> Option<String> {
        self.shared.outage()
    }
}

impl<R> fmt::Debug for Log<R> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Log").field(&self.shared.settings).finish()
    }
}
