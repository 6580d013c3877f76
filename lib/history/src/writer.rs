//! The task that moves entries from the queue to the local file.

use std::{iter, sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};

use crate::{Error, queue::Attempt, shared::Shared, sql::record::Record};

const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(crate) async fn run<R: Record>(shared: Arc<Shared<R>>) {
    let queue = &shared.queue;
    // Opening an existing file at once shows a damaged file or a newer schema before the first entry.
    let mut must_open = shared.local.exists();
    while !queue.is_closed() {
        if !must_open && !queue.has_work() {
            queue.work.notified().await;
            continue;
        }
        let succeeded = attempt(&shared, must_open).await;
        must_open &= !succeeded;
        sleep(R::TRANSACTION_PAUSE).await;
        if !succeeded {
            timeout(RETRY_PAUSE, queue.urgent.notified()).await.ok();
        }
    }
    while queue.has_work() && attempt(&shared, false).await {}
}

/// Runs one transaction and tells everybody who waits for it. Returns whether it succeeded.
async fn attempt<R: Record>(shared: &Shared<R>, is_opening: bool) -> bool {
    let attempt = shared.queue.begin_attempt();
    let outcome = write(shared, &attempt).await;
    match &outcome {
        Ok(added) => {
            // A transaction without new entries succeeds even on a full disk.
            if *added > 0 || is_opening {
                shared.local_outage.clear();
            }
            if *added > 0 {
                shared.added.send_modify(|total| *total += added);
            }
            shared.queue.written(attempt.entries.len());
        }
        Err(error) => {
            shared.local_outage.report(error);
            shared.queue.failed(attempt.number);
        }
    }
    for delivery in attempt.deliveries {
        delivery.outcome.send(outcome.clone().map(drop)).ok();
    }
    outcome.is_ok()
}

async fn write<R: Record>(shared: &Shared<R>, attempt: &Attempt<R>) -> Result<u64, Error> {
    let file = shared.local.open().await?;
    let received = attempt.deliveries.iter().map(|delivery| (delivery.source.as_str(), &delivery.entries[..]));
    let groups: Vec<_> = iter::once((file.store.as_str(), &attempt.entries[..])).chain(received).collect();
    file.insert(&groups, shared.settings.oldest_ms()).await
}
