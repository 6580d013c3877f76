//! The state that the handles and the background tasks share.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use crate::{Error, Settings, outage::Outage, postgres::Postgres, queue::Queue, sql::record::Record, sqlite::Local};

pub(crate) struct Shared<R> {
    pub(crate) settings: Settings,
    pub(crate) local: Local<R>,
    pub(crate) postgres: Option<Postgres<R>>,
    pub(crate) queue: Queue<R>,
    /// Number of entries added to the local file since the start.
    pub(crate) added: watch::Sender<u64>,
    pub(crate) local_outage: Outage,
    pub(crate) postgres_outage: Outage,
    /// Number of entries that PostgreSQL lacked at its last failure.
    pub(crate) postgres_backlog: Mutex<u64>,
    /// The store that answered the last pull. It will most likely answer the next one too.
    pub(crate) last_pulled: Mutex<String>,
}

impl<R: Record> Shared<R> {
    pub(crate) fn new(settings: Settings) -> Result<Self, Error> {
        Ok(Self {
            local: Local::new(&settings.file),
            postgres: settings.postgres.as_deref().map(Postgres::new).transpose()?,
            queue: Queue::new(),
            added: watch::Sender::new(0),
            local_outage: Outage::new::<R>("the local file"),
            postgres_outage: Outage::new::<R>("PostgreSQL"),
            postgres_backlog: Mutex::default(),
            last_pulled: Mutex::default(),
            settings,
        })
    }

    /// Stores entries of another database and returns the local store's id.
    pub(crate) async fn receive(&self, from_store: &str, entries: Vec<R>) -> Result<String, Error> {
        let file = self.local.open().await?;
        if !entries.is_empty() {
            let busy = || Error::database(&self.local.name, "too many records are waiting to be written");
            let outcome = self.queue.deliver(from_store, entries).ok_or_else(busy)?;
            outcome.await.map_err(|_| Error::database(&self.local.name, "the process is stopping"))??;
        }
        Ok(file.store.clone())
    }

    /// Waits until the local file exists, so that a process without entries does no background work.
    pub(crate) async fn first_use(&self) {
        if !self.local.exists() {
            self.added.subscribe().wait_for(|added| *added > 0).await.ok();
        }
    }

    pub(crate) fn outage(&self) -> Option<String> {
        let local = self.local_outage.describe(self.queue.waiting(), self.queue.lost());
        let postgres = self.postgres_outage.describe(*lock(&self.postgres_backlog), 0);
        [local, postgres].into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
    }
}

/// Ignores poisoning, because a panic elsewhere must not stop the log.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
