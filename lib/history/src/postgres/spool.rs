//! Copies the local file to PostgreSQL.

use std::{sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};

use crate::{
    Error, exchange,
    postgres::Postgres,
    shared::{Shared, lock},
    sql::{record::Record, search::Search},
    sqlite::Cursor,
};

/// Lets entries gather, because every round costs transactions in both databases.
const ROUND_PAUSE: Duration = Duration::from_millis(250);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// A round without new entries notices an outage or a replaced database.
const IDLE_PAUSE: Duration = Duration::from_secs(60);

pub(crate) async fn run<R: Record>(shared: Arc<Shared<R>>) {
    let Some(postgres) = &shared.postgres else { return };
    let mut changes = shared.added.subscribe();
    let mut backlog = Backlog::default();
    shared.first_use().await;
    loop {
        changes.mark_unchanged();
        match send(&shared, postgres).await {
            Ok(()) => {
                sleep(ROUND_PAUSE).await;
                timeout(IDLE_PAUSE, changes.changed()).await.ok();
            }
            Err(error) => {
                // The writer reports failures of the local file.
                if matches!(error, Error::Peer(_)) {
                    backlog.update(&shared).await.ok();
                    shared.postgres_outage.report(&error);
                }
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

/// Sends the pending entries, then searches PostgreSQL.
pub(crate) async fn query<R: Record>(
    shared: &Shared<R>,
    postgres: &Postgres<R>,
    filter: &impl Search<R>,
) -> Result<Vec<R>, Error> {
    postgres.check().await?;
    // If PostgreSQL refuses the newest entries, only the local file has them. A local failure does not stop the search.
    if shared.local.exists()
        && let Err(Error::Peer(reason)) = Box::pin(send(shared, postgres)).await
    {
        return Err(Error::database("PostgreSQL", reason));
    }
    postgres.query(filter).await
}

/// Fails with [`Error::Peer`] if PostgreSQL is the cause.
async fn send<R: Record>(shared: &Shared<R>, postgres: &Postgres<R>) -> Result<(), Error> {
    let file = shared.local.open().await?;
    let deliver = |entries| postgres.receive(&file.store, entries, shared.settings.oldest_ms());
    let position = exchange::push(file, deliver).await?;
    shared.postgres_outage.clear();
    file.set_cursor(Cursor::Postgres, position).await
}

/// Counts the entries that PostgreSQL lacks. Each retry of a long outage counts only the new ones.
#[derive(Default)]
struct Backlog {
    delivered: u64,
    counted: u64,
    entries: u64,
}

impl Backlog {
    async fn update<R: Record>(&mut self, shared: &Shared<R>) -> Result<(), Error> {
        let file = shared.local.open().await?;
        let delivered = file.cursor(Cursor::Postgres).await?;
        if delivered != self.delivered {
            *self = Self { delivered, counted: delivered, entries: 0 };
        }
        let head = file.head().await?;
        self.entries = (self.entries + file.count(self.counted, head).await?).min(file.size().await?);
        self.counted = head;
        *lock(&shared.postgres_backlog) = self.entries;
        Ok(())
    }
}
