//! What can go wrong.

use proffer_proto::convert::Invalid;
use proto_types::{ClusterId, Epoch, release::Newer};
use std::{io, path::PathBuf};

/// Why a term could not begin.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("another process is using {}; stop it, or choose another directory", .0.display())]
    Busy(PathBuf),
    #[error("cannot use the directory {}", .path.display())]
    Directory {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("cannot read {}", .path.display())]
    IdFile {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("cannot read or write {}", .path.display())]
    Storage {
        path: PathBuf,
        #[source]
        source: Box<redb::Error>,
    },
    /// What is stored cannot be read. Nothing was changed.
    #[error("the log in {} cannot be used", .path.display())]
    Damaged {
        path: PathBuf,
        #[source]
        source: Corruption,
    },
    /// The log is of another cluster than it should be. Nothing was changed.
    #[error("the log in {} belongs to cluster {found}, not to {wanted}", .path.display())]
    WrongCluster { path: PathBuf, found: ClusterId, wanted: ClusterId },
    /// The log is empty, and should not be. Nothing was changed.
    #[error(
        "the log of cluster {wanted} is missing in {}; its storage was wiped, or the path is wrong",
        .path.display()
    )]
    Emptied { path: PathBuf, wanted: ClusterId },
    /// There is a log where one was to be begun in the place of a lost one. Nothing was changed.
    #[error(
        "{} already contains the log of cluster {found}; if you no longer need that log, stop its masters and remove \
         it",
        .path.display()
    )]
    NotEmpty { path: PathBuf, found: ClusterId },
    #[error("ZooKeeper refuses a request for {path}: {why}")]
    Refused {
        path: String,
        /// Why, and what to do.
        why: String,
    },
    /// Another kind of server uses the path. Nothing was changed.
    #[error(
        "the ZooKeeper path {path} belongs to `proffer {kind}`; give the masters and each framework a path of their own"
    )]
    Taken { path: String, kind: String },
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
pub enum Corruption {
    #[error("the file is corrupt: {0}")]
    File(String),
    #[error("entry {0} is corrupt: its checksum is wrong")]
    Checksum(u64),
    #[error("entry {0} is corrupt: {1}")]
    Decode(u64, prost::DecodeError),
    #[error("entry {0} is corrupt: {1}")]
    Invalid(u64, Invalid),
    /// Its format is newer, and the version that wrote it is not of a newer release, or is unknown.
    #[error(
        "entry {entry} has format {format} and needs support for format {needed}, but this version reads only up to \
         {here}. Use the newer version of Proffer that wrote it"
    )]
    TooNew {
        entry: u64,
        format: u32,
        /// The format that a reader must know.
        needed: u32,
        /// The one known here.
        here: u32,
    },
    /// A newer release wrote an entry that this version cannot read.
    #[error(transparent)]
    Newer(Newer),
    #[error("entry {entry} belongs to cluster {found:?}, but earlier entries belong to {expected}")]
    Mixed { entry: u64, found: String, expected: ClusterId },
    /// An entry that does not follow from the one before.
    #[error("entry {entry} does not match the entries before it: {why}")]
    Order { entry: u64, why: &'static str },
}

/// Why a term has ended, and whether the changes of its last append were written.
#[derive(Debug, thiserror::Error)]
pub enum TermError {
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
    Superseded(Epoch),
    /// Agents or schedulers have seen this epoch, and the log has not come so far.
    #[error(
        "agents or schedulers have seen epoch {0}, but the registry has not. It was probably restored from a backup. \
         The next term begins above that epoch, and accepts the agents and tasks that the registry has lost"
    )]
    StaleEpoch(Epoch),
    #[error("the term has ended")]
    Ended,
}
