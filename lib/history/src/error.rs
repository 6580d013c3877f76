//! The errors of this crate.

/// SQLite's words for a damaged file.
const DAMAGE: [&str; 2] = ["database disk image is malformed", "file is not a database"];

/// Why an operation on a log failed. No error contains the PostgreSQL URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(
        "the PostgreSQL URL is not valid: {0}. Use postgres://USER:PASSWORD@HOST:PORT/DATABASE and percent-encode \
         special characters"
    )]
    Url(InvalidUrl),
    #[error("cannot use {database}: {reason}")]
    Database {
        /// The file's path, or `PostgreSQL`.
        database: String,
        /// The message of the database or the operating system.
        reason: String,
    },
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

/// What is wrong with a PostgreSQL URL. No message quotes the URL, because any part of it may be the password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUrl {
    #[error("it does not start with postgres://")]
    Scheme,
    #[error("it has a special character in an unexpected place")]
    SpecialCharacter,
    #[error("it encodes a character that is not valid")]
    Encoding,
    #[error("one of its parameters has no value")]
    NoValue,
    #[error("it has an unknown parameter")]
    UnknownParameter,
    #[error("the parameter {0} is not supported")]
    UnsupportedParameter(String),
    #[error("the supported values of {name} are {supported}")]
    Choice { name: String, supported: String },
    #[error("{0} must be a whole number")]
    Number(String),
    #[error("its lists of hosts, addresses and ports differ in length")]
    ListLengths,
    #[error("a port is not a number from 1 to 65535")]
    Port,
    #[error("hostaddr is not an IP address")]
    HostAddress,
    #[error("{0} needs {1}")]
    Needs(&'static str, &'static str),
}

impl Error {
    pub(crate) fn peer(reason: impl ToString) -> Self {
        Self::Peer(reason.to_string())
    }

    pub(crate) fn database(database: &str, reason: impl ToString) -> Self {
        let mut reason = reason.to_string();
        if DAMAGE.iter().any(|words| reason.contains(words)) {
            reason += ". The file is damaged. Stop its server, move the file away with its -wal and -shm files, and start \
                       the server again";
        }
        Self::Database { database: database.to_owned(), reason }
    }
}

#[cfg(test)]
mod tests {
    use crate::{event::Event, sql::record::Record, sqlite::Pools};

    #[tokio::test]
    async fn the_error_of_a_damaged_file_has_a_remedy() {
        sqlx::any::install_default_drivers();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), [7; 8192]).unwrap();
        let error = Pools::open(file.path(), "events.db", Event::SCHEMA).await.err().unwrap();
        assert!(error.to_string().contains("The file is damaged. Stop its server"), "{error}");
    }
}
