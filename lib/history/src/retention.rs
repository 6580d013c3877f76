//! Removes entries by age and by size.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;

use crate::{
    Error,
    shared::Shared,
    sql::{dialect::REMOVAL_STEP, record::Record},
    sqlite::{Cursor, File},
};

/// Leaves the database to the writers between two steps.
const STEP_PAUSE: Duration = Duration::from_millis(50);
const BUSY_PAUSE: Duration = Duration::from_secs(1);
const IDLE_PAUSE: Duration = Duration::from_secs(60);
/// The file has room for at least this much beyond its limit while PostgreSQL fails.
const SPOOL_SIZE_MIN: u64 = 100_000;

pub(crate) async fn run<R: Record>(shared: Arc<Shared<R>>) {
    shared.first_use().await;
    tokio::join!(Box::pin(trim_local_forever(&shared)), trim_postgres_forever(&shared));
}

async fn trim_local_forever<R: Record>(shared: &Shared<R>) {
    let mut changes = shared.added.subscribe();
    loop {
        changes.mark_unchanged();
        // The writer reports a failing file, and the next round tries again.
        let is_over_limit = trim_local(shared).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot remove old {}", R::PLURAL);
            false
        });
        sleep(BUSY_PAUSE).await;
        if !is_over_limit {
            tokio::time::timeout(IDLE_PAUSE, changes.changed()).await.ok();
        }
    }
}

async fn trim_postgres_forever<R: Record>(shared: &Shared<R>) {
    let Some(postgres) = &shared.postgres else { return };
    loop {
        if let Err(error) = in_steps(|| postgres.remove_old(shared.settings.oldest_ms())).await {
            tracing::debug!(%error, "cannot remove old {}", R::PLURAL);
        }
        sleep(IDLE_PAUSE).await;
    }
}

/// Returns whether the file is still too large.
async fn trim_local<R: Record>(shared: &Shared<R>) -> Result<bool, Error> {
    let file = shared.local.open().await?;
    let size_max = shared.settings.size_max;
    in_steps(|| file.remove_old(shared.settings.oldest_ms())).await?;
    let last = if shared.postgres.is_some() { file.cursor(Cursor::Postgres).await? } else { u64::MAX };
    in_steps(|| file.remove_excess(size_max, last)).await?;
    if shared.postgres_outage.is_active() {
        limit_spool(shared, file).await?;
    }
    Ok(file.size().await? > size_max)
}

/// Removes entries that PostgreSQL has not got, so that a long outage cannot fill the disk.
async fn limit_spool<R: Record>(shared: &Shared<R>, file: &File<R>) -> Result<(), Error> {
    let size_max = shared.settings.size_max;
    let room = size_max.max(SPOOL_SIZE_MIN);
    let limit = size_max.saturating_add(room);
    if file.size().await? > limit {
        // Going below the limit makes room for a while, so the reports do not flood the log.
        let lost = in_steps(|| file.remove_excess(limit - room / 10, u64::MAX)).await?;
        let (entries, were) = if lost == 1 { (R::SINGULAR, "was") } else { (R::PLURAL, "were") };
        let message = format!("{lost} {entries} {were} removed because too many were waiting for PostgreSQL");
        tracing::warn!("{message}");
        shared.queue.record(R::loss(None, message));
    }
    Ok(())
}

/// Repeats a removal until a step is not full. Returns the number of removed entries.
pub(crate) async fn in_steps<Step: Future<Output = Result<u64, Error>>>(step: impl Fn() -> Step) -> Result<u64, Error> {
    let mut total = 0;
    loop {
        let removed = step().await?;
        total += removed;
        if removed < REMOVAL_STEP {
            return Ok(total);
        }
        sleep(STEP_PAUSE).await;
    }
}
