//! Replaces everything in a log with a snapshot from a backup.

use crate::{Candidate, Error, Log, Record, Store, TermError};
use proto_types::{ClusterId, Epoch};
use std::time::{SystemTime, UNIX_EPOCH};

/// An object store has this key while a restore into an empty log has not finished.
pub const UNFINISHED_KEY: &str = "restore-unfinished";

/// A restored log skips at least this many epochs, which the cluster may have used since the backup.
const EPOCHS_SKIPPED: u64 = 1000;

/// Why the bytes of a backup are no snapshot.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error(transparent)]
    Encoding(#[from] prost::DecodeError),
    #[error(transparent)]
    Invalid(#[from] proffer_proto::convert::Invalid),
}

#[must_use]
pub fn encode<R: Record>(snapshot: &[R]) -> Vec<u8> {
    R::snapshot(snapshot.iter().flat_map(|change| change.store(usize::MAX)).collect())
}

pub fn decode<R: Record>(bytes: &[u8]) -> Result<Vec<R>, DecodeError> {
    Ok(R::restore(R::read_snapshot(bytes)?)?)
}

/// An epoch that no cluster reaches by counting its elections: the number of hours since 1970.
#[must_use]
pub fn unreached_epoch() -> Epoch {
    Epoch(SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() / 3600))
}

/// The sole right to write a log, in order to restore it.
pub struct Restore<R: Record> {
    /// The epoch of the restore. The log had only lower ones.
    pub epoch: Epoch,
    /// What the log holds before the restore.
    pub present: Vec<R>,
    log: Box<dyn Log<R>>,
}

impl<R: Record> Restore<R> {
    /// Waits until no server leads on the log with this id, and creates the log if there is none. `backed_up` is the epoch
    /// of the backup.
    ///
    /// # Errors
    /// The log is in use, damaged, or has another id.
    pub async fn begin(store: &dyn Store<R>, id: &ClusterId, backed_up: Epoch) -> Result<Self, Error> {
        let above = Some(unreached_epoch().max(Epoch(backed_up.0.saturating_add(EPOCHS_SKIPPED))));
        let candidate = Candidate { cluster: Some(id.clone()), above, ..Candidate::default() };
        let term = match store.begin(candidate.clone()).await {
            Err(Error::Emptied { .. }) => store.begin(Candidate { adopts_above: above, ..candidate }).await?,
            begun => begun?,
        };
        Ok(Self { epoch: term.epoch, present: term.changes, log: term.log })
    }

    /// Replaces the content of the log in one step.
    ///
    /// # Errors
    /// The log has either its earlier content or the snapshot.
    pub async fn replace(&mut self, snapshot: Vec<R>) -> Result<(), TermError> {
        self.log.compact(snapshot).await
    }

    pub async fn close(self) {
        self.log.close().await;
    }
}
