//! A leader's log, and the task that serves it.

use super::{campaign::Campaign, runtime};
use crate::{
    LeaderLease, Log, Pending, Record, TermError,
    compaction::LogGrowth,
    entry::{Author, CONTENT_BYTES_MAX, Stamp, batches, check, pieces},
};
use coordination_core::{Effect, EncodedEntry, End, Input};
use proffer_proto::storage::v1::log_entry::Content;
use std::{pin::pin, time::Duration};
use tokio::{
    runtime::Handle,
    sync::{mpsc, oneshot},
    task::JoinHandle,
};

/// A leader whose own threads hang for this long ends its session, so that a standby can lead.
const HANG_MAX: Duration = Duration::from_secs(30);

/// ZooKeeper keeps so many writes in its heap, also if their nodes are deleted.
const REMEMBERED_WRITES: u64 = 500;

/// With entries of the largest size, those writes alone would fill a heap of 1 GiB.
const USUAL_ENTRY_BYTES: usize = 128 << 10;

/// What the task is asked for.
enum Command {
    /// Write an entry; its number is the answer.
    Write(EncodedEntry, oneshot::Sender<Result<u64, End>>),
    /// Remove what is before this entry.
    Prune(u64),
}

/// A term's log.
pub(super) struct ZooKeeperLog {
    author: Author,
    growth: LogGrowth,
    commands: mpsc::Sender<Command>,
    task: JoinHandle<()>,
    ended: bool,
}

impl ZooKeeperLog {
    /// Serves a term that stands.
    pub(super) fn begin(campaign: Campaign, author: Author, growth: LogGrowth) -> (Self, LeaderLease) {
        let (commands, incoming) = mpsc::channel(1);
        let (ended, on_end) = oneshot::channel();
        let lease = campaign.lease();
        let task = runtime::handle().spawn(serve(campaign, incoming, ended, Handle::current()));
        (Self { author, growth, commands, task, ended: false }, LeaderLease::until(on_end, lease))
    }

    /// Writes entries, one after the other; the answer is the number of the first, and their size.
    async fn write(&mut self, contents: Vec<Content>) -> Result<(u64, usize), TermError> {
        if self.ended {
            return Err(TermError::Ended);
        }
        if let Err(error) = check(&contents) {
            self.ended = true;
            return Err(error);
        }
        // Should the caller give up waiting, nobody knows what was written: the term has ended unless this says not.
        self.ended = true;
        let mut first = None;
        let mut bytes = 0;
        for content in contents {
            let entry = self.author.seal(content, Stamp::draw());
            bytes += entry.bytes.len();
            let (answer, written) = oneshot::channel();
            self.commands.send(Command::Write(entry, answer)).await.map_err(|_| TermError::Ended)?;
            let index = written.await.map_err(|_| TermError::Ended)?.map_err(term_error)?;
            first.get_or_insert(index);
        }
        self.ended = false;
        Ok((first.unwrap_or_default(), bytes))
    }
}

impl<R: Record> Log<R> for ZooKeeperLog {
    fn append(&mut self, changes: Vec<R>) -> Pending<'_, Result<(), TermError>> {
        Box::pin(async move {
            let (_, bytes) = self.write(batches(&changes, USUAL_ENTRY_BYTES)).await?;
            self.growth.append(bytes);
            Ok(())
        })
    }

    fn compact(&mut self, snapshot: Vec<R>) -> Pending<'_, Result<(), TermError>> {
        Box::pin(async move {
            // Each piece waits for the servers' disks, so a large snapshot gets large pieces.
            let share = usize::try_from(self.growth.bytes() / REMEMBERED_WRITES).unwrap_or(usize::MAX);
            let pieces = pieces(&snapshot, share.clamp(USUAL_ENTRY_BYTES, CONTENT_BYTES_MAX));
            let (first, bytes) = self.write(pieces).await?;
            self.growth.compact(bytes);
            self.commands.send(Command::Prune(first)).await.map_err(|_| TermError::Ended)
        })
    }

    fn wants_compaction(&self) -> bool {
        self.growth.is_due()
    }

    fn bytes(&self) -> u64 {
        self.growth.bytes()
    }

    fn close(self: Box<Self>) -> Pending<'static, ()> {
        Box::pin(async move {
            drop(self.commands);
            if let Err(error) = self.task.await {
                tracing::error!(%error, "the task that writes the log failed");
            }
        })
    }
}

/// Serves a term's log until it is closed or the term ends.
async fn serve(
    mut campaign: Campaign,
    mut commands: mpsc::Receiver<Command>,
    ended: oneshot::Sender<TermError>,
    server: Handle,
) {
    let mut hangs = pin!(runtime::hangs(server, HANG_MAX));
    let mut writing: Option<oneshot::Sender<Result<u64, End>>> = None;
    let end = loop {
        tokio::select! {
            effect = campaign.next() => match effect {
                Effect::Written(index) => drop(writing.take().map(|answer| answer.send(Ok(index)))),
                Effect::Ended(end) => break Some(end),
                Effect::Unannounced { path, why } => tracing::warn!(
                    "ZooKeeper refuses a request for {path}: {why}. This leader works, but clients cannot find it \
                     through ZooKeeper. Let the leader's ZooKeeper user create and delete nodes there, and remove \
                     {path} if another user created it. The leader keeps retrying"
                ),
                Effect::Delayed { path, why } => super::report_delay(&path, &why),
                _ => {}
            },
            () = &mut hangs => break Some(End::LeaseOver),
            command = commands.recv(), if writing.is_none() => match command {
                None => break None,
                Some(Command::Write(entry, answer)) => {
                    writing = Some(answer);
                    campaign.give(Input::Write(entry));
                }
                Some(Command::Prune(before)) => campaign.give(Input::Prune(before)),
            },
        }
    };
    if let Some(end) = end {
        drop(writing.map(|answer| answer.send(Err(end.clone()))));
        // Nobody may be interested any more.
        let _ = ended.send(term_error(end));
    }
    campaign.close().await;
}

fn term_error(end: End) -> TermError {
    match end {
        End::Superseded(epoch) => TermError::Superseded(epoch),
        other => TermError::Lost(Box::new(other)),
    }
}
