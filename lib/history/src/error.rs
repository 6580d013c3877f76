//! The errors of this crate.

/// Why an operation on a log failed. No error contains the PostgreSQL URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The PostgreSQL URL is malformed.
    #[error(
        "the PostgreSQL URL is not valid: {0}. Use postgres://USER:PASSWORD@HOST:PORT/DATABASE and percent-encode \
         special characters"
    )]
    Url(String),
    /// A database cannot be opened, read or written.
    #[error("cannot use {database}: {reason}")]
    Database {
        /// The file's path, or `PostgreSQL`.
        database: String,
        /// The message of the database or the operating system.
        reason: String,
    },
    /// A newer release has changed the database.
    #[error(
        "{database} has schema {found}, but this release supports only schemas up to {supported}. Upgrade Proffer or \
         use another database"
    )]
    NewerSchema {
        /// The file's path, or `PostgreSQL`.
        database: String,
        /// The schema number of the database.
        found: u64,
        /// The highest schema number that this release knows.
        supported: u64,
    },
    /// The other side of a push or pull failed. The text is the peer's own message.
    #[error("{0}")]
    Peer(String),
}

impl Error {
    pub(crate) fn database(database: &str, reason: impl ToString) -> Self {
        Self::Database { database: database.to_owned(), reason: reason.to_string() }
    }
}
