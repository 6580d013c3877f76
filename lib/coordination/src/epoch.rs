//! Chooses the epoch and the first entry of a new leader from the existing log, for every backend.

use crate::{
    Candidate, Corruption, Error, Record,
    entry::{Author, beginning},
};
use proffer_proto::storage::v1::log_entry::Content;
use proto_types::{ClusterId, Epoch};
use std::path::PathBuf;

/// Why a candidate must not lead here, however often it tries. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnusableLog {
    #[error("the log cannot be read")]
    Damaged(#[source] Corruption),
    /// The log is of another cluster than it should be.
    #[error("the log belongs to cluster {found}, not to {wanted}")]
    WrongCluster { found: ClusterId, wanted: ClusterId },
    #[error("the log of cluster {wanted} is missing")]
    Emptied { wanted: ClusterId },
    /// There is a log, and there should be none yet.
    #[error("a log of cluster {found} already exists")]
    NotEmpty { found: ClusterId },
}

impl UnusableLog {
    /// As an error about the log in this place.
    pub(crate) fn at(self, path: PathBuf) -> Error {
        match self {
            Self::Damaged(source) => Error::Damaged { path, source },
            Self::WrongCluster { found, wanted } => Error::WrongCluster { path, found, wanted },
            Self::Emptied { wanted } => Error::Emptied { path, wanted },
            Self::NotEmpty { found } => Error::NotEmpty { path, found },
        }
    }
}

/// The first entry of an epoch: that of a log that takes the place of a lost one says so, and anything read from it
/// afterwards does.
pub(crate) fn first<R: Record>(candidate: &Candidate) -> Content {
    match candidate.adopts_above {
        Some(above) => R::content(R::adopted(above), false),
        None => beginning(candidate.address.clone()),
    }
}

/// Of which cluster a candidate's log is, and in which epoch it leads, after `last` wrote; a log without entries becomes
/// that of the cluster `fresh`.
pub(crate) fn next_author(
    last: Option<&Author>,
    candidate: &Candidate,
    fresh: ClusterId,
) -> Result<Author, UnusableLog> {
    let (cluster, above) = match (last, &candidate.cluster, candidate.adopts_above) {
        (Some(last), _, Some(_)) => return Err(UnusableLog::NotEmpty { found: last.cluster.clone() }),
        (Some(last), Some(wanted), None) if last.cluster != *wanted => {
            return Err(UnusableLog::WrongCluster { found: last.cluster.clone(), wanted: wanted.clone() });
        }
        (Some(last), _, None) => (last.cluster.clone(), last.epoch.max(candidate.above.unwrap_or_default())),
        (None, wanted, Some(above)) => (wanted.clone().unwrap_or(fresh), above),
        (None, Some(wanted), None) => return Err(UnusableLog::Emptied { wanted: wanted.clone() }),
        (None, None, None) => (fresh, Epoch(0)),
    };
    Ok(Author { cluster, epoch: Epoch(above.0 + 1) })
}
