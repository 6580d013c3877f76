//! Writes the jobs that the core has chosen to the archive, and removes old ones there.

use super::{Archive, ArchiveReader};
use crate::{driver::Message, term::Term};
use batch_core::{Config, Input, Job, PackedJob};
use framework_durable::now;
use history::ArchivedJob;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

/// The time between two rounds. Jobs share a transaction, because each waits for the disk.
const PAUSE: Duration = Duration::from_secs(1);

/// A standby asks every second. After this long without a question, it counts as down.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(10);

/// A standby that asks but cannot write must not let the store fill up.
const COPY_TIMEOUT: Duration = Duration::from_secs(30);

const CLEANUP_PAUSE: Duration = Duration::from_secs(60);

impl Archive {
    /// Moves jobs in the background until the term ends.
    pub(crate) fn write_during(self: &Arc<Self>, term: &Arc<Term>, is_elected: bool) {
        let archive = Arc::clone(self);
        let own = Arc::clone(term);
        self.outage.send_replace(None);
        // Standbys may need some time to find the new leader.
        self.copies.send_replace(is_elected.then(|| (String::new(), (0, Instant::now()))).into_iter().collect());
        tokio::spawn(term.over().run_until_cancelled_owned(async move {
            loop {
                sleep(PAUSE).await;
                let failure = Box::pin(archive.write(&own)).await.err();
                archive.outage.send_modify(|outage| {
                    *outage = failure.map(|error| (outage.as_ref().map_or(now().wall, |old| old.0), error.to_string()));
                });
            }
        }));
    }

    /// Notes that a standby has all jobs up to a position of this file.
    pub(crate) fn note_copy(&self, standby: String, position: u64) {
        self.copies.send_modify(|copies| {
            copies.retain(|_, (_, seen)| seen.elapsed() < STANDBY_TIMEOUT);
            copies.insert(standby, (position, Instant::now()));
        });
    }

    /// Removes old jobs from time to time, on leaders and standbys. It never returns.
    pub(crate) async fn clean(self: Arc<Self>) {
        let mut counted = None;
        loop {
            sleep(CLEANUP_PAUSE).await;
            let cleaned = async {
                self.file.remove_expired(now().wall.0).await?;
                let head = Some(self.file.insert(&[]).await?);
                if std::mem::replace(&mut counted, head) != head {
                    self.file.remove_excess(Config::default().keep_max as u64).await?;
                }
                Ok::<_, history::Error>(())
            };
            if let Err(error) = Box::pin(cleaned).await {
                tracing::warn!(%error, "cannot remove old jobs from the archive");
            }
        }
    }

    async fn write(&self, term: &Term) -> Result<(), history::Error> {
        let jobs: Vec<Arc<Job>> = term.view().to_archive().cloned().collect();
        if jobs.is_empty() {
            return Ok(());
        }
        let reader = term.archive.clone();
        let chosen = jobs.clone();
        let Ok(rows) = spawn_blocking(move || chosen.iter().map(|job| row(&reader, job)).collect::<Vec<_>>()).await
        else {
            return Ok(());
        };
        self.await_copy(self.file.insert(&rows).await?).await;
        term.inbox().put(Message::Input(Input::Archived(jobs))).await;
        Ok(())
    }

    /// Waits until a standby has the jobs too, unless none runs. They then survive the loss of this machine.
    async fn await_copy(&self, position: u64) {
        let is_settled = |copies: &BTreeMap<String, (u64, Instant)>| {
            copies.values().any(|(copied, _)| *copied >= position)
                || copies.values().all(|(_, seen)| seen.elapsed() >= STANDBY_TIMEOUT)
        };
        let mut copies = self.copies.subscribe();
        let copied = async { while timeout(PAUSE, copies.wait_for(is_settled)).await.is_err() {} };
        if timeout(COPY_TIMEOUT, copied).await.is_err() {
            tracing::warn!(
                "no standby stores the ended jobs, so only this machine has them; check the standbys' disks"
            );
        }
    }
}

fn row(reader: &ArchiveReader, job: &Job) -> ArchivedJob {
    let PackedJob { body, input } = PackedJob::of(job);
    let ended_ms = job.ended_ms().unwrap_or_default();
    ArchivedJob {
        queue: reader.queue.clone(),
        job: job.id.0,
        last_number: job.last_number().0,
        owner: job.user.clone(),
        name: job.spec.title().to_owned(),
        submission: job.submission().unwrap_or_default().to_owned(),
        ended_ms,
        moved_ms: now().wall.0,
        expires_ms: ended_ms.saturating_add(reader.keep_ms),
        records: job.records() as u64,
        is_array: job.spec.array.is_some(),
        body,
        input,
    }
}
