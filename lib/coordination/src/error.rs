//! What can go wrong.

use proffer_proto::convert::Invalid;
use proto_types::{ClusterId, Epoch, release::Newer};
use std::{io, path::PathBuf};

/// Why a term could not begin.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Somebody else leads here.
    #[error("another process is using {}; stop it, or choose another directory", .0.display())]
    Busy(PathBuf),
    /// The directory cannot be made or used.
    #[error("cannot use the directory {}", .path.display())]
    Directory {
        /// Which.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// The file that names the log cannot be read.
    #[error("cannot read {}", .path.display())]
    IdFile {
        /// The file.
        path: PathBuf,
        /// The reason.
        #[source]
        source: io::Error,
    },
    /// The storage fails.
    #[error("cannot read or write {}", .path.display())]
    Storage {
        /// Which file.
        path: PathBuf,
        /// Why.
        #[source]
        source: Box<redb::Error>,
    },
    /// What is stored cannot be read. Nothing was changed.
    #[error("the log in {} cannot be used", .path.display())]
    Damaged {
        /// Which file.
        path: PathBuf,
        /// Why.
        #[source]
        source: Damage,
    },
    /// The log is of another cluster than it should be. Nothing was changed.
    #[error("the log in {} belongs to cluster {found}, not to {wanted}", .path.display())]
    WrongCluster {
        /// Which file.
        path: PathBuf,
        /// The log's.
        found: ClusterId,
        /// The one that was expected.
        wanted: ClusterId,
    },
    /// The log is empty, and should not be. Nothing was changed.
    #[error(
        "the log of cluster {wanted} is missing in {}; its storage was wiped, or the path is wrong",
        .path.display()
    )]
    Emptied {
        /// Where.
        path: PathBuf,
        /// Which cluster it was of.
        wanted: ClusterId,
    },
    /// There is a log where one was to be begun in the place of a lost one. Nothing was changed.
    #[error(
        "{} already contains the log of cluster {found}; if you no longer need that log, stop its masters and remove \
         it",
        .path.display()
    )]
    NotEmpty {
        /// Where.
        path: PathBuf,
        /// Which cluster it is of.
        found: ClusterId,
    },
    /// ZooKeeper refuses.
    #[error("ZooKeeper refuses a request for {path}: {why}")]
    Refused {
        /// What was asked for.
        path: String,
        /// Why, and what to do.
        why: String,
    },
    /// This process is ending.
    #[error("stopped before the log was open")]
    Stopped,
}

impl Error {
    /// Whether it may well be over in a moment, as when a disk is full: nothing is wrong with what is stored.
    #[must_use]
    pub const fn is_passing(&self) -> bool {
        matches!(self, Self::Directory { .. } | Self::Storage { .. })
    }
}

/// Why a log cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The file around the entries is corrupt.
    #[error("the file is corrupt: {0}")]
    File(String),
    /// An entry is not what was written.
    #[error("entry {0} is corrupt: its checksum is wrong")]
    Checksum(u64),
    /// An entry has its checksum but does not decode.
    #[error("entry {0} is corrupt: {1}")]
    Decode(u64, prost::DecodeError),
    /// An entry says what this version does not allow.
    #[error("entry {0} is corrupt: {1}")]
    Invalid(u64, Invalid),
    /// Its format is newer, and the version that wrote it is not of a newer release, or is unknown.
    #[error(
        "entry {entry} has format {format} and needs support for format {needed}, but this version reads only up to \
         {here}. Use the newer version of Proffer that wrote it"
    )]
    TooNew {
        /// Which entry.
        entry: u64,
        /// Its format.
        format: u32,
        /// The format that a reader must know.
        needed: u32,
        /// The one known here.
        here: u32,
    },
    /// A newer release wrote an entry that this version cannot read.
    #[error(transparent)]
    Newer(Newer),
    /// Entries of two clusters.
    #[error("entry {entry} belongs to cluster {found:?}, but earlier entries belong to {expected}")]
    Mixed {
        /// Which entry.
        entry: u64,
        /// Its cluster.
        found: String,
        /// The log's.
        expected: ClusterId,
    },
    /// An entry that does not follow from the one before.
    #[error("entry {entry} does not match the entries before it: {why}")]
    Order {
        /// Which entry.
        entry: u64,
        /// What is wrong.
        why: &'static str,
    },
}

/// Why a term has ended, and whether the changes of its last append were written.
#[derive(Debug, thiserror::Error)]
pub enum TermError {
    /// They were certainly not written.
    #[error("the changes were not written")]
    Unwritten(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// They may have been written or not; the next term will know.
    #[error("the changes may or may not have been written")]
    Unknown(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The leadership is lost; whether changes that were under way were written, the next leader will know.
    #[error("the leadership is lost")]
    Lost(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// Another leader has begun a higher epoch; they were not written.
    #[error("a leader of epoch {0} has taken over")]
    Deposed(Epoch),
    /// Agents or schedulers have seen this epoch, and the log has not come so far.
    #[error(
        "agents or schedulers have seen epoch {0}, but the registry has not. It was probably restored from a backup. \
         The next term begins above that epoch, and accepts the agents and tasks that the registry has lost"
    )]
    StaleEpoch(Epoch),
    /// The term ended before.
    #[error("the term has ended")]
    Ended,
}
